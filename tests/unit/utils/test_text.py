"""Untrusted text and objects are displayed safely."""

import pytest

from pytest_kcontroller.utils.text import format_value, printable, printable_lines, safe_repr


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("plain ü", "plain ü"),
        ("\x1b[31m\x00", r"\x1b[31m\x00"),
        ("\ud800\u2028\ufffe", r"\ud800\u2028\ufffe"),
        ("\u202eabc", r"\u202eabc"),
        ("a\nb", r"a\x0ab"),
    ],
)
def test_escapes_unprintable_characters(text: str, expected: str) -> None:
    assert printable(text) == expected


def test_truncates_long_text_with_a_note() -> None:
    assert printable("x" * 30, 10) == "xxxxxxxxxx… (20 more characters)"


def test_printable_lines_keeps_line_breaks() -> None:
    assert printable_lines("a\x1b\n  -> b\x00\n\tat x") == "a\\x1b\n  -> b\\x00\n    at x"


def test_safe_repr_survives_a_broken_repr() -> None:
    class Mute:
        def __repr__(self) -> str:
            raise KeyError("no")

    class Wrong:
        def __repr__(self) -> str:
            return 7  # type: ignore[return-value]

    assert safe_repr(ValueError("a\x00")) == r"ValueError('a\x00')"
    assert safe_repr(Mute()) == "<Mute whose repr raises KeyError>"
    assert safe_repr(Wrong()) == "<Wrong whose repr raises TypeError>"


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (None, "nothing"),
        (True, "yes"),
        ([], "nothing"),
        ([1, [2, 3]], "1, [2, 3]"),
        ({"leader": 1, "isr": [1, 2], "why": None}, "leader 1, isr [1, 2], why nothing"),
    ],
)
def test_format_value(value: object, expected: str) -> None:
    assert format_value(value) == expected


def test_objects_in_a_list_are_kept_apart():
    claims = {"claims": [{"node": 2, "epoch": 1}, {"node": 0, "epoch": None}]}
    assert format_value(claims) == "claims [(node 2, epoch 1), (node 0, epoch nothing)]"
