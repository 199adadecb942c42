"""A module in the user project's own `reports` package."""


def weekly(failures: int) -> str:
    return f"{failures} failures this week"
