"""Clusters for tests and campaigns.

contract.py and capabilities.py define the interface, and base.py implements the part that every backend shares.
A simulated cluster is in sim/. A real one (real/) combines a host (hosts/) with a node kind (nodes/).
kraft/ has all three parts for Kafka 4.
"""
