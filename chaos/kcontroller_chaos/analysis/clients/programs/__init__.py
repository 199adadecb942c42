"""Checks the `write` and `read` operations that clients performed on a user's own service."""
