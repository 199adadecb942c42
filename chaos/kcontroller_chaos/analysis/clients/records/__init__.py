"""The core: finds the lost records and the outages of every client that produces or consumes.

`ledger` collects what clients wrote and read as `entries`, and `availability` how long producers waited. The `gaps`
between acknowledgements give the `outages` of each partition. `causes` derives the leaders' `terms` from the cluster's
log, with the losses that the `settings` and the faults' `damage` allow. `final_logs` and `replicas` compare the two, with
a `tally` for each invariant.
"""
