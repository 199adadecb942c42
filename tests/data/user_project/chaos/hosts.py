"""A module in the user project's own `chaos` package."""

HOSTS = ("a", "b")
