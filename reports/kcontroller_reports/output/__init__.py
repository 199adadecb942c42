"""The files of a report, and its text for the terminal."""
