"""Plurals and abridged lists for messages, and the names that the fixtures and the contracts share."""

from collections.abc import Sequence

NOTE_SECTION = "kcontroller note"
"""The title of the sections of a test's report that pytest's summary shows as notes."""
POLICIES_KEY = "kc_strict_policies"
"""The ini key that makes every breach of a policy rule a failure."""


def inflect(number: int, singular: str, plural: str = "") -> str:
    """Returns the form of a word that goes with `number`. By default, the plural adds an s."""
    return singular if number == 1 else plural or f"{singular}s"


def pluralize(number: int, noun: str, plural: str = "") -> str:
    """Returns `1 run` or `2 runs`."""
    return f"{number} {inflect(number, noun, plural)}"


def abridge(items: Sequence[object], separator: str = ", ", *, limit: int = 4, count_format: str = "") -> str:
    """Returns `a, b and 3 more`, with at most `limit` items."""
    more = f" and {len(items) - limit:{count_format}} more" if len(items) > limit else ""
    return separator.join(map(str, items[:limit])) + more
