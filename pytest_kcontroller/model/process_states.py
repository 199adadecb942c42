"""The states of a live process. The values are letters that `ps` prints, and stored runs contain them."""

RUNNING = "S"
"""The process is not paused, whether it sleeps or computes."""
PAUSED = "T"
"""The process is stopped, as by SIGSTOP."""
