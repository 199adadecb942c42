"""Finds runs and reads them into one DataFrame of run rows."""
