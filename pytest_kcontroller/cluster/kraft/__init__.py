"""Clusters of Kafka 4, whose KRaft controller takes ZooKeeper's place. infra/kafka writes its files and reads its log.

cluster   reads the metadata log, and changes the cluster by requests
nodes     starts and configures the brokers and the controller, also their session timeout
host      leads each broker's `zk` link to the controller
settings  refuses what needs ZooKeeper
"""
