"""A record's value as the operations store it: its bytes as UTF-8, with Python's `surrogateescape` for invalid ones.

A long value is stored in a short form, which identifies it as well.
"""

import base64
import hashlib
import re
from collections.abc import Iterable, Mapping, Set
from typing import Any, Self

from pytest_kcontroller.masking import mask_evidence

BASE64 = "value_base64"
"""The field in which a client prints any bytes."""
EXACT_SCHEMA = 21
"""Earlier runs replaced the invalid bytes of the records that they read."""
MAX_BYTES = 1024
"""A longer value is shortened."""
BEGINNING_CHARS = 100
_CONTENTS = ("plain text", "ASCII", "UTF-8", "binary data")
"""What a value consists of, from the easiest to decode to the hardest."""
_SHORTENED = re.compile(rf"\.\.\. \(\d+ bytes of ({'|'.join(_CONTENTS)}), SHA-256 [0-9a-f]{{64}}\)\Z")
_ESCAPED = re.compile("[\udc80-\udcff]")


class LongValue(bytes):
    """The short form of a record's value, with the `identities` that were read from the whole value, by name."""

    identities: Mapping[str, bytes | None]

    def __new__(cls, short: bytes, identities: Mapping[str, bytes | None]) -> Self:
        value = super().__new__(cls, short)
        value.identities = identities
        return value


def shorten(data: bytes) -> bytes:
    """Replaces long data with its beginning, size and digest. Distinct data stay distinct, and short data unchanged."""
    if len(data) <= MAX_BYTES:
        return data
    text = as_text(data)
    contents = _CONTENTS[_rank_characters(text)]
    digest = hashlib.sha256(data).hexdigest()
    beginning = mask_evidence(text)[:BEGINNING_CHARS]  # the cut would hide a secret from later masking
    return as_data(f"{beginning}... ({len(data)} bytes of {contents}, SHA-256 {digest})")


def as_short_text(data: bytes) -> str:
    return as_text(shorten(data))


def as_text(data: bytes) -> str:
    """Distinct bytes give distinct texts."""
    return data.decode(errors="surrogateescape")


def as_data(text: str) -> bytes:
    """Reverses `as_text`. JSON can also have half of a UTF-16 pair, which stands for no bytes."""
    try:
        return text.encode(errors="surrogateescape")
    except UnicodeEncodeError:
        return text.encode(errors="surrogatepass")


def quote_value(value: str | None) -> str:
    """Formats a value for a message, as bytes unless it is text."""
    return repr(as_data(value) if value is not None and _ESCAPED.search(value) else value)


def with_base64(fields: dict[str, Any]) -> dict[str, Any]:
    """Replaces each value that is no text with `NAME_base64`, so that any reader of JSON can use it."""
    result = {}
    for name, value in fields.items():
        if isinstance(value, str) and _ESCAPED.search(value):
            result[f"{name}_base64"] = base64.b64encode(as_data(value)).decode()
        else:
            result[name] = value
    return result


def is_misprinted(printed: Set[str | None], stored: Set[str | None], unclaimed: Iterable[str | None]) -> bool:
    """Whether a client's values that are not `stored` may be its texts for the `unclaimed` ones among those.

    That is ruled out for values that are no harder to decode than one that it has printed exactly.
    """
    if printed <= stored:
        return False
    proven = max({_difficulty(value) for value in printed & stored}, default=-1)
    return any(_difficulty(value) > proven for value in unclaimed)


def is_plain(value: str) -> bool:
    """Whether every way of decoding gives the same text."""
    return _difficulty(value) == 0


def _difficulty(value: str | None) -> int:
    """Ranks how hard a value is to decode. A tombstone is easiest, and a short form ranks as its whole value."""
    if value is None:
        return -1
    if shortened := _SHORTENED.search(value):
        return _CONTENTS.index(shortened[1])
    return _rank_characters(value)


def _rank_characters(value: str) -> int:
    """Ranks plain text, ASCII with control characters, other UTF-8, and bytes that are no UTF-8."""
    if value.isascii():
        return 0 if value.isprintable() else 1
    return 3 if _ESCAPED.search(value) else 2


def describe_misprint(who: str, topic: str) -> str:
    return f"{who} printed other values than {topic!r} has; print the record's exact value, or its bytes as `{BASE64}`"
