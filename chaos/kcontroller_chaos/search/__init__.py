"""Runs, hunts and shrinks campaigns."""
