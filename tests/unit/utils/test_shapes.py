"""Shapes check values and build dataclasses."""

from dataclasses import dataclass
from enum import IntEnum
from types import MappingProxyType
from typing import Annotated, Any

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.shapes import ANY, INTEGER, OBJECT, integer, record, shape_of


@dataclass(frozen=True)
class Part:
    size: Annotated[int, integer(1, 9)] = 1


@dataclass(frozen=True)
class Whole:
    parts: tuple[Part, ...]
    span: tuple[int, float] | None
    spare: Part | None = None


def test_reading_builds_dataclasses_and_tuples() -> None:
    value = {"parts": [{"size": 2}, {}], "span": [1, 2.5], "spare": None, "other": 1}
    assert shape_of(Whole).read(value) == Whole((Part(2), Part(1)), (1, 2.5))
    assert shape_of(Whole).read({"parts": [], "spare": {}}) == Whole((), None, Part())


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({}, "`parts` is missing\n  -> fix it"),
        ({"parts": [{}, {"size": 10}]}, "`parts[1].size` must be an integer from 1 to 9, not 10\n  -> fix it"),
        ({"parts": [{"size": True}]}, "`parts[0].size` must be an integer from 1 to 9, not true\n  -> fix it"),
        ({"parts": [{"sise": 1}]}, "`parts[0].sise` is an unknown key\n  -> did you mean `size`?"),
        ({"parts": [], "span": [1]}, "`span` must be a list of length 2, not [1]\n  -> fix it"),
    ],
)
def test_an_error_says_what_where_and_what_to_do(value: Any, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        shape_of(Whole, closed=True).read(value, where="file", hint="fix it")
    assert str(raised.value) == f"file: {message}"


def test_python_values_may_be_subclasses_or_not_json() -> None:
    assert INTEGER.accepts(IntEnum("Number", "ONE").ONE)
    assert OBJECT.accepts(MappingProxyType({}))
    assert not INTEGER.accepts({(1, 2): object()})


def test_a_field_of_any_value_is_still_required() -> None:
    assert record({"key": ANY}).accepts({"key": None})
    assert not record({"key": ANY}).accepts({})
