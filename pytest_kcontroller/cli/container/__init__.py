"""`kcontroller runner`, which runs a command in a container through the engine's API alone."""
