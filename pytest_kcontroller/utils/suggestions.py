"""Spelling suggestions for unknown names."""

import difflib
from collections.abc import Iterable

__all__ = ["nearest"]


def nearest(name: str, known: Iterable[str], *, before: str = "") -> str:
    """Returns a hint with the known name closest to `name`, or with all known names if none is close.

    If `before` is given, only the part of each name before that separator is compared.
    """

    def stem(text: str) -> str:
        return text.partition(before)[0] if before else text

    names = {stem(text): text for text in sorted(known)}
    longer = [f"`{text}`" for start, text in names.items() if start.startswith(f"{name}_")]
    if len(longer) > 1:  # `SASL` is closer to `SSL` than to `SASL_SSL`
        return f"did you mean {' or '.join(longer)}?"
    close = difflib.get_close_matches(stem(name), names, n=1)
    return f"did you mean `{names[close[0]]}`?" if close else f"available: {', '.join(names.values()) or 'none'}"
