"""What a history shows, shared by invariants and figures.

`faults` has the periods of faults and test actions, and `intervals` the arithmetic of periods. `liveness` finds when
work could be done, `clients` what became of clients' operations, and `ownership` who owned and claimed a znode.
"""
