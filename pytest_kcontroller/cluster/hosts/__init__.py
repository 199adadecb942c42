"""Hosts: where the nodes of a real cluster run."""
