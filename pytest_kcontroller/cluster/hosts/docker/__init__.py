"""The Docker host: nodes, ZooKeeper, relays and proxies are containers in one network."""

BASE_VARIABLE = "KCONTROLLER_NODE_BASE"
"""The environment variable that selects the base of the node image."""
