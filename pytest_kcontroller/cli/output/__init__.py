"""Terminal and JSON output shared by the commands."""
