"""Replicated partitions: records, fetching, the high watermark and the ISR.

A partition is idle on a broker until it has a log there. An idle partition has no state in this package.

    manager    the leaders and fetchers of the active partitions, which follow the replicas' roles
    leader     one led partition: its followers' positions, high watermark and ISR changes, without I/O
    fetcher    truncates and fetches the partitions of one leader
    announcer  tells one follower which partitions to fetch
    peer       a connection to another broker
    purgatory  the requests that wait for a partition to change
    settings   the static Kafka settings
    handlers/  one module per request

docs/4-internals/protocols.md describes the protocol.
"""
