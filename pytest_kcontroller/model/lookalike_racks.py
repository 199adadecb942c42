"""Finds rack names that differ although they look the same. Each would count as a rack, and so spoil a placement."""

import unicodedata
from collections.abc import Iterable

from pytest_kcontroller.utils.text import clean_pasted

HINT = "type the name again, in the same way for every broker of this rack"

_CYRILLIC = str.maketrans("АВЕІЈКМНОРЅСТХУасԁеһіјорѕху", "ABEIJKMHOPSCTXYacdehijopsxy")  # noqa: RUF001
_GREEK = str.maketrans("ΑΒΕΖΗΙΚΜΝΟΡΤΥΧνο", "ABEZHIKMNOPTYXvo")  # noqa: RUF001


def describe_lookalikes(racks: Iterable[str]) -> str | None:
    """Returns a message on the first two racks that look the same, or None. `HINT` is the advice."""
    by_appearance: dict[str, str] = {}
    for rack in dict.fromkeys(racks):
        first = by_appearance.setdefault(_appearance(rack), rack)
        if first != rack:
            return f"the racks {first!a} and {rack!a} look the same, but have different characters"
    return None


def _appearance(rack: str) -> str:
    decomposed = unicodedata.normalize("NFKD", clean_pasted(rack))
    latin = decomposed.translate(_CYRILLIC | _GREEK)
    shown = "".join("-" if _is_dash(char) else char for char in latin if char.isprintable())
    return " ".join(shown.split())


def _is_dash(char: str) -> bool:
    return unicodedata.category(char) == "Pd" or char == "\N{MINUS SIGN}"
