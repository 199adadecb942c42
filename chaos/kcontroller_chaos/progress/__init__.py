"""What timed invariants share: when work could be done, and whether it was done in time (docs/progress.md).

`stretches` is the arithmetic of time spans. `faults` and `actions` translate what was injected into `impairments`.
`tenures` and `partitions` replay ZooKeeper's log. `health` combines them, and `deadlines` builds a verdict.
"""
