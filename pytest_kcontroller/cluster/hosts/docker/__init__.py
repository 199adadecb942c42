"""The Docker host: nodes, ZooKeeper, relays and proxies are containers in one network.

docs/3-reference/environment.md describes the containers, and docs/2-other-uses/service-nodes.md what differs for a
service with its own image.
"""

BASE_VARIABLE = "KCONTROLLER_NODE_BASE"
"""The environment variable that selects the base of the node image."""
