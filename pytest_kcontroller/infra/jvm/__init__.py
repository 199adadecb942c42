"""Finds Java and speeds up JVM starts."""
