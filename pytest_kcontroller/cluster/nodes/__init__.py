"""Node kinds: what a node of a real cluster runs."""
