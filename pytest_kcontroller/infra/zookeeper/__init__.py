"""Runs real ZooKeeper servers, in a local JVM or a container, standalone or as an ensemble."""

EMBEDDED = "embedded"
CONTAINER = "container"
ZOOKEEPER_KINDS = (EMBEDDED, CONTAINER)
"""Where a server can run: in a local JVM or in a container."""

ENSEMBLE_SIZES = (1, 3)
"""The supported numbers of servers. Two are no safer than one, and five show nothing that three do not."""
