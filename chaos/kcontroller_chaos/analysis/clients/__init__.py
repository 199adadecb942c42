"""Analyses the client operations of a data workload, once, for all record invariants and figures.

`ledger` collects what clients wrote and read in one pass, and `availability` how long producers waited. `causes` derives
from ZooKeeper's log when Kafka's protocol may lose records. `analysis` compares the two. `writes` does the like for the
`write` operations of a user's client.
"""
