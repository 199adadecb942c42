"""A plugin that overrides or sets an attribute under its former name still takes effect."""

import pytest

from pytest_kcontroller.compat import aliases
from pytest_kcontroller.compat.imports import with_former_names


@pytest.fixture
def base(monkeypatch):
    for former, current in {"Base.former": "current", "Base.least": "minimum", "Base.fallen": "crashed"}.items():
        monkeypatch.setitem(aliases.ATTRIBUTES, former, current)

    @with_former_names
    class Base:
        minimum = 1

        def __init__(self):
            self.crashed = []

        def current(self):
            return "base"

    return Base


def test_an_override_of_the_former_name_is_called_and_can_call_super(base):
    class Plugin(base):
        least = 3

        def former(self):
            return f"plugin, {super().former()}"

    class Derived(Plugin):
        def current(self):
            return f"derived, {super().current()}"

    assert (Plugin().current(), Plugin.minimum) == ("plugin, base", 3)
    assert Derived().former() == "derived, plugin, base"
    assert (base().current(), base.least) == ("base", 1)


def test_a_mixin_can_override_the_former_name(base):
    class Mixin:
        def former(self):
            return "mixin"

    class Plugin(Mixin, base):
        pass

    assert Plugin().current() == "mixin"


def test_an_instance_attribute_is_read_and_written_under_both_names(base):
    instance = type("Plugin", (base,), {})()
    assert instance.fallen is instance.crashed
    instance.fallen = [2]
    assert instance.crashed == [2]
