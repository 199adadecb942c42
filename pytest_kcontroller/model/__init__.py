"""Frozen values and small helpers that every layer shares. Only text_files.py does I/O."""
