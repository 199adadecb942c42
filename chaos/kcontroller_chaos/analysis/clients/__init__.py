"""Analyses the client operations of a data workload, once, for all record invariants and figures.

Campaigns: `ledger` collects what clients wrote and read as `entries`, and `availability` how long producers waited.
The `gaps` between acknowledgements give the `outages` of each partition, within the `lifetimes` of its topic.
`causes` derives the leaders' `terms` from ZooKeeper's log, with the losses that the `settings` and the faults' `damage`
allow. `final_logs` and `replicas` compare the two, with a `tally` for each invariant, and `analysis` sums them up.

Users' clients: `writes` compares their `write` operations with the final reads. `applications` has the record steps of
`command` clients, `consumers` checks what they processed, and `progress` finds where a consumer skipped. After a
kill, `restarts` decides whether a consumer was still catching up, `backlog` which messages it had not reached (by their
`write_times`), and `rejoining` whether the run was aborted too early. `activity` has what each copy has shown of its
work, and `values` the text that stands for a record's bytes.

Tests: `tracked` checks a topic's `messages`. `matching` finds their records in the logs, and `losses` explains those that
are gone. `reported_identities` gives the message of a report without a record. `arrivals` gives a campaign's `expectation`
and `stored_logs` to `tracked`. `alternatives` divides messages among several topics, `sinks` has the final values of
consumers, and `late_start` notes a client that may have met no fault.
"""
