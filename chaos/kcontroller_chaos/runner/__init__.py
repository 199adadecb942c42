"""Runs a schedule on a cluster."""
