"""Plugin discovery, loading and selection by name."""
