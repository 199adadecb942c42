"""Analyses the client operations of a data workload, once, for all record invariants and figures.

`ledger` collects what clients wrote and read in one pass, and `availability` how long producers waited. `causes` derives
the leaders' `terms` from ZooKeeper's log, with the losses that the `settings` and the faults' `damage` allow. `analysis`
and `replicas` compare the two. `writes` does the like for the `write` operations of a user's client.
`tracked` checks a test's `messages`, whose records `matching` finds in the logs. `applications` has the
record steps of `command` clients, `consumers` checks what they processed, and `progress` finds where a consumer skipped.
`arrivals` gives a campaign's `expectation` and `stored_logs` to `tracked`.
"""
