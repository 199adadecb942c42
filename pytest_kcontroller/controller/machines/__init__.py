"""The partition and replica state machines.

A transition decides, writes to ZooKeeper with a fence, updates the context and adds requests to a batch. Sources:
kafka.controller.ZkPartitionStateMachine and ZkReplicaStateMachine (3.9).
"""
