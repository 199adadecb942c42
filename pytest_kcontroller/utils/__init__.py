"""Helpers for text, files and users' values, which know nothing of Kafka."""
