"""Evaluates the history of a run: its verdict, its timeline, and the explanation of a failure."""
