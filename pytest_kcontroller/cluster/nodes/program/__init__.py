"""A user's program as the nodes: any command, behind the same proxies and relays as built-in nodes."""
