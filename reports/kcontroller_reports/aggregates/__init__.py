"""Aggregates the tables into the bounded values that a report shows."""
