"""Runs Apache Kafka releases in ZooKeeper mode, for comparison and as brokers next to the built-in nodes.

releases    the extra jars that each release needs
jars        finds a release's jars in a configured directory, or fetches them with Maven
broker      one broker as a supervised process
tools       a release's command-line tools
smoke_test  checks that a release runs on this machine
"""

RELEASE_VARIABLE = "KCONTROLLER_KAFKA_RELEASE"
"""Selects the Kafka release that a cluster's nodes run."""
