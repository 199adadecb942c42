"""Commands that check and clean up this machine, or start a cluster or node on it."""
