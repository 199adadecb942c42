"""What timed invariants share: when work could be done, and whether it was done in time.

`faults` translates what was injected into `impairments`, and `backlogs` finds when work had to queue.
`tenures` and `partitions` replay ZooKeeper's log. `health` combines them, `lag` compares a broker's view with
ZooKeeper's, and `deadlines` builds a verdict. `timing` has the switch and the bound.
`violations` lets an invariant report all its violations, and declare from which other failures they can follow.

The rules are under Timed invariants in docs/invariants.md.
"""
