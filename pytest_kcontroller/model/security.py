"""Kafka's security protocols, which are the values of a cluster's `security`."""

PLAINTEXT = "PLAINTEXT"
PROTOCOLS = (PLAINTEXT, "SSL", "SASL_PLAINTEXT", "SASL_SSL")
LISTENER = "SECURE"
"""The listener that each broker has in addition, unless the protocol is PLAINTEXT."""
LISTENER_PREFIX = "listener.name.secure."


def has_sasl(protocol: str) -> bool:
    return protocol.startswith("SASL")


def has_tls(protocol: str) -> bool:
    return protocol.endswith("SSL")
