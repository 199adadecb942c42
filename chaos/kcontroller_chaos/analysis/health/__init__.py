"""When a node or a link could work, and which fault prevented it otherwise (docs/4-internals/deadlines.md).

`impairments` translates the effects of faults into periods in which one part does not work, and `model` turns those into
stretches of healthy time, with the allowances of analysis/tolerances.py. `cluster` combines them for built-in nodes, and
`programs` for a user's program. `exits` finds the fault behind the end of a process, and `stalls` when the host stood still.
`servers` and `recoveries` narrow a fault's period by the nodes' connections. `backlogs` finds when work had to queue, and
`timing` records the bound of a run.
"""
