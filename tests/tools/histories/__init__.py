"""Builders of the histories that the tests of verdicts evaluate.

Each `fault` takes its start and end (unless the builder keeps the time), then what happens, then the node.

Any run:
    events               the engine's events, and the `fault` that declares its effects
    exits                what can explain the exit of a node
    health               a cluster and a service, and the periods in which their work is suspended
    servers              faults on one ZooKeeper server

A Kafka-like cluster, with the `fault` of `events`:
    cluster_zxids        events ordered by zxid, and `GOOD`, in which every invariant holds
    cluster_invariants   three brokers, and `check` for one built-in invariant
    cluster_duties       three brokers with due work, for `due-work-is-done`
    cluster_verdicts     four brokers, for recoveries, figures and the verdict of a run

A user's service:
    service_events       znodes, sessions, claims and client calls, and the `fault` that names a built-in kind
    service_checks       the znode invariants of that service, and `check`
    service_runs         `Service`, a whole run with its verdict and figures

Clients' records and operations:
    record_runs          `Run` and `Application`: producers and consumers on one partition
    record_losses        acknowledgements, and the data that a fault destroys
    record_topics        the logs and reports of a tracked topic
    record_expectations  a workload with an `expect` entry
    consumer_runs        `ConsumerRun`: a consumer's inputs, outputs, steps, requests and faults, at given times

Audits:
    audit_script         a scripted sequence of events, requests and disk writes
"""
