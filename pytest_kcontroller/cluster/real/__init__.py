"""Clusters that use a real ZooKeeper, real processes and real sockets."""
