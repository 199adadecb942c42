"""The Docker host: nodes, ZooKeeper, relays and proxies are containers in one network.

docs/install.md describes the containers, and docs/services.md what differs for a service with its own image.
"""

BASE_VARIABLE = "KCONTROLLER_NODE_BASE"
"""The environment variable that selects the base of the node image."""
