"""The commands that write a starting point, `campaign new` and `plugins new`, and their templates."""
