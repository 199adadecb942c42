"""What a history shows, shared by invariants and figures.

`facts` replays ZooKeeper's log. `faults` has the periods and effects of faults and, through `actions`, of a test's
actions. `intervals` is the arithmetic of periods. `health` finds when work could be done, and `judge` whether it was done
in time. `violations` and `consequences` relate the failures of a run, and `breaches` sorts those of plugins.
`clients` finds what became of clients' operations,
and `ownership` who owned and claimed a znode.
"""
