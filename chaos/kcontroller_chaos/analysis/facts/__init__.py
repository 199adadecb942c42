"""What ZooKeeper's log shows about a Kafka cluster.

`replay` reads the log once, into the decoded `changes` of znodes and the `periods` for which some existed.
`partitions` derives each partition's timeline from the changes.
"""
