"""Commands that run campaigns and report on their runs."""
