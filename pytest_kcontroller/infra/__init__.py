"""Servers and processes that clusters and fixtures run on. Nothing here depends on the cluster contract."""
