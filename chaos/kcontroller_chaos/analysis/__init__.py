"""What a history shows, shared by invariants and figures.

`faults` has the periods and effects of faults and, through `actions`, of a test's actions. `intervals` is the
arithmetic of periods. `liveness` finds when work could be done, `clients` what became of clients' operations, and
`ownership` who owned and claimed a znode.
"""
