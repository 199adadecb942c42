"""The built-in replica assignment strategies, one per module."""
