"""Selectors that declare their reasons, and plugins that use the name of a built-in example."""

import sys
from types import ModuleType

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.selection import declared_reasons
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.survey import survey


def install(monkeypatch: pytest.MonkeyPatch, module: str, **attributes: object) -> type:
    """Makes a plugin importable whose only selector has these class attributes."""
    selector, plugin = type("Mine", (), attributes), ModuleType(module)
    vars(plugin)["kcontroller_leader_selectors"] = hookimpl(lambda: [selector])
    monkeypatch.setitem(sys.modules, module, plugin)
    return selector


def test_undeclared_reason_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    install(monkeypatch, "mine", name="mine", reasons=["preferred", ElectionReason.REASSIGNED])
    plugins = load_plugins(["mine"], installed=False)
    assert plugins.selectors_for({"reassigned": "mine"})[ElectionReason.REASSIGNED].name == "mine"
    with pytest.raises(UsageError, match="'mine' does not serve the reason offline") as raised:
        plugins.selectors_for({"offline": "mine"})
    assert raised.value.where == "selectors.offline"
    assert "choose it for preferred or reassigned" in raised.value.hint


@pytest.mark.parametrize(
    ("reasons", "message"),
    [
        ("offline", "invalid reasons"),
        ({"offline": 3}, "invalid reasons"),
        (("ofline",), "did you mean `offline`"),
        ([[]], "unknown"),
    ],
)
def test_malformed_reasons_are_rejected(reasons: object, message: str) -> None:
    with pytest.raises(UsageError, match=message):
        declared_reasons(type("Mine", (), {"name": "mine", "reasons": reasons}))


def test_instance_attribute_declares_nothing() -> None:
    class Spy:
        def __init__(self) -> None:
            self.reasons: list[str] = []

    assert declared_reasons(Spy()) is None


@pytest.mark.parametrize("reason", ElectionReason)
def test_selectors_from_kafka_can_be_chosen_for_any_reason(reason: ElectionReason) -> None:
    plugins = load_plugins(installed=False)
    for name in sorted(set(plugins.selectors.names) - {"least-loaded", "longest-log", "same-rack"}):
        assert plugins.selectors_for({reason.value: name})[reason].name == name


@pytest.mark.parametrize("module", ["a_plugin", "z_plugin"])  # hooks are called in the order of the plugins' names
def test_plugin_replaces_the_example_with_its_name(module: str, monkeypatch: pytest.MonkeyPatch) -> None:
    mine = install(monkeypatch, module, name="least-loaded")
    assert load_plugins([module], installed=False).selectors.get("least-loaded") is mine
    assert [found.problem for found in survey([module], builtin=(), more=lambda _: ()) if found.name == module] == [""]
    install(monkeypatch, "second", name="least-loaded")
    with pytest.raises(UsageError, match="two plugins offer"):
        load_plugins([module, "second"], installed=False)
