"""Clusters of real processes and real sockets. `cluster` has what they share, and `zookeeper_cluster` adds ZooKeeper."""
