"""Hook wrappers work as pluggy defines them, and an error still names the plugin that caused it."""

import sys
from types import ModuleType

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.manager import load_plugins

SOURCE = """
from pytest_kcontroller.hookspecs import hookimpl

class Mine:
    name = __name__

@hookimpl({})
def kcontroller_leader_selectors():
    {}
"""
ADDS = ("wrapper=True", "return [*(yield), [Mine]]")
REMOVES = "return [[offer for offer in offers if offer.name != 'added'] for offers in (yield)]"


@pytest.fixture
def load(monkeypatch):
    def load(**hooks):
        for name, hook in hooks.items():
            monkeypatch.setitem(sys.modules, name, ModuleType(name))
            exec(SOURCE.format(*hook), vars(sys.modules[name]))
        return load_plugins(list(hooks), installed=False)

    return load


@pytest.mark.parametrize("wrapper", [ADDS, ("hookwrapper=True", "(yield).get_result().append([Mine])")])
def test_each_offer_keeps_its_plugin(load, wrapper):
    selectors = load(added=wrapper, plain=("", "return [Mine]"), outer=ADDS).selectors
    assert [selectors.plugin_of(name) for name in ("added", "plain", "outer")] == ["added", "plain", "outer"]
    assert selectors.replaced == {}


@pytest.mark.parametrize(("order", "is_removed"), [("tryfirst", True), ("trylast", False)])
def test_only_an_outer_wrapper_sees_the_offers_of_another(load, order, is_removed):
    plugins = load(remover=(f"wrapper=True, {order}=True", REMOVES), added=ADDS)
    assert ("added" not in plugins.selectors.names) == is_removed


def test_the_fallback_survives_a_wrapper_that_replaces_it(load):
    body = "return [[type('Logged', (offer,), {}) for offer in offers] for offers in (yield)]"
    plugins = load(logged=("wrapper=True", body))
    assert plugins.selectors.get("offline").__name__ == "Logged"
    assert type(plugins.builtin_selector(ElectionReason.OFFLINE)).__name__ == "OfflineSelector"
    assert ElectionReason.OFFLINE in plugins.chosen_reasons({})


@pytest.mark.parametrize(
    ("hook", "error"),
    [
        (("", "1 / 0"), "ZeroDivisionError"),
        (("wrapper=True", "1 / 0; yield"), "ZeroDivisionError"),
        (("wrapper=True", "yield; 1 / 0"), "ZeroDivisionError"),
        (("wrapper=True", "return [*(yield), Mine]"), "a list of lists"),
    ],
)
def test_an_error_names_the_broken_plugin(load, hook, error):
    with pytest.raises(UsageError, match=f"the plugin broken failed in .*{error}") as raised:
        load(broken=hook, outer=ADDS)
    assert "outer" not in raised.value.what
