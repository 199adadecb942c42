"""Names of container images for tests."""

NO_IMAGE = "127.0.0.1:1/no-such-image:1"
"""An image in a registry on a closed loopback port, so pulling it fails without using the network."""
