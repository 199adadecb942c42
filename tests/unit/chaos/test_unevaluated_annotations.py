"""A field is a key even if its annotation cannot be evaluated."""

from dataclasses import field, make_dataclass

import pytest

from kcontroller_chaos.catalogue.key import PARAMETER_TYPES, WORKLOAD_TYPES, InvalidKeyError, check_values, parameters


def convert(declared, values, types=WORKLOAD_TYPES):
    plugin = make_dataclass("Plugin", [("key", "Undefined", field(**declared)), ("count", "int", 1)])
    return check_values("mine", parameters(plugin, types), values)


@pytest.mark.parametrize("declared", [{}, {"default": 1}, {"default": ("a",)}, {"default_factory": dict}])
@pytest.mark.parametrize(("value", "expected"), [(2, 2), (0.5, 0.5), (True, True), (["b"], ("b",)), ({}, {})])
def test_a_workload_gets_the_value(declared, value, expected):
    assert repr(convert(declared, {"key": value})["key"]) == repr(expected)


def test_a_fault_gets_only_scalars():
    assert convert({"default": 1}, {"key": 0.5}, PARAMETER_TYPES) == {"key": 0.5}
    with pytest.raises(InvalidKeyError):
        convert({"default": 1}, {"key": []}, PARAMETER_TYPES)


@pytest.mark.parametrize(
    ("declared", "values"), [({}, {}), ({"default": False}, {"key": "no"}), ({"default": 1}, {"count": 0.5})]
)
def test_the_other_checks_remain(declared, values):
    with pytest.raises(InvalidKeyError):
        convert(declared, values)
