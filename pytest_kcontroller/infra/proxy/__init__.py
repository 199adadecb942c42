"""Selects, starts and controls the toxiproxy server that carries a test's connections."""
