"""Plugins are found, validated and selected by name. Every mistake is a usage error that names it."""

import sys
import types
from collections.abc import Callable, Iterator
from datetime import date
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.child_processes import _pythonpath, shell_command
from pytest_kcontroller.plugin.failures import WHERE
from pytest_kcontroller.plugin.manager import load_plugins

Offer = Callable[..., str]


class Weighted:
    name = "weighted"

    def __init__(self, weight: float = 1.0) -> None:
        if weight < 0:
            raise ValueError("weight is below 0")
        self.weight = weight

    def select(self, partition: Any, reason: Any) -> None:
        return None


@pytest.fixture
def offer(monkeypatch: pytest.MonkeyPatch) -> Iterator[Offer]:
    """Creates an importable module with one hook."""

    def make(name: str, value: Any, hook: str = "kcontroller_leader_selectors") -> str:
        module = types.ModuleType(name)

        def implementation() -> Any:
            if isinstance(value, Exception):
                raise value
            return value

        implementation.__name__ = hook
        setattr(module, hook, hookimpl(implementation))
        monkeypatch.setitem(sys.modules, name, module)
        return name

    yield make


def test_builtin_plugins_use_the_public_hooks() -> None:
    plugins = load_plugins(installed=False)
    builtin = "controlled-shutdown least-loaded longest-log noop offline preferred reassigned same-rack"
    assert " ".join(name for name in plugins.selectors.names if "@" not in name) == builtin
    assert plugins.assignments.names == ("capacity-weighted", "fewest-moves", "rack-aware", "striped")
    assert plugins.selectors.plugin_of("offline") == "kcontroller_plugins.selectors.offline"
    assert plugins.mutants.names == ()


def test_mutant_needs_its_plugin() -> None:
    plugins = load_plugins(["kcontroller_chaos.mutants"], installed=False)
    mutant = plugins.mutant("KAFKA-6082")
    assert mutant is not None
    assert [seam for seam, _ in mutant.replacements] == ["store.fence"]
    assert plugins.mutant(None) is None
    with pytest.raises(UsageError, match="did you mean `KAFKA-6082`"):
        plugins.mutant("KAFKA-6028")


def test_kafka_compat_accepts_only_kafka_bugs() -> None:
    plugins = load_plugins(("kcontroller_chaos.mutants",), installed=False)
    chosen = plugins.compat_mutants(["KAFKA-14424", "KAFKA-9478", "KAFKA-14424"])
    assert [mutant.name for mutant in chosen] == ["KAFKA-14424", "KAFKA-9478"]
    for name in ("KAFKA-1188", "KAFKA-14425"):
        with pytest.raises(UsageError, match=f"'{name}' is not a Kafka 3.9 behaviour") as raised:
            plugins.compat_mutants([name], where="setting `kafka_compat`")
        assert "kafka_compat" in str(raised.value)


def test_every_reason_has_a_builtin_selector() -> None:
    chosen = load_plugins(installed=False).selectors_for({})
    assert {reason: selector.name for reason, selector in chosen.items()} == {
        ElectionReason.OFFLINE: "offline",
        ElectionReason.REASSIGNED: "reassigned",
        ElectionReason.PREFERRED: "preferred",
        ElectionReason.CONTROLLED_SHUTDOWN: "controlled-shutdown",
    }


def test_options_reach_the_factory(offer: Offer) -> None:
    plugins = load_plugins([offer("weighty", [Weighted])], installed=False)
    chosen = plugins.selectors_for({"offline": {"name": "weighted", "weight": 0.3}})
    selector = chosen[ElectionReason.OFFLINE]
    assert isinstance(selector, Weighted)
    assert selector.weight == 0.3
    assert chosen[ElectionReason.PREFERRED].name == "preferred"


def test_instance_is_used_as_is(offer: Offer) -> None:
    instance = Weighted(2)
    plugins = load_plugins([offer("weighty", [instance])], installed=False)
    assert plugins.selectors.make("weighted") is instance
    with pytest.raises(UsageError, match="takes no options, but got weight"):
        plugins.selectors.make({"name": "weighted", "weight": 1})


@pytest.mark.parametrize(
    ("choices", "message"),
    [
        (
            {"offline": "oflfine"},
            r"selectors\.offline: unknown leader selector 'oflfine'\n.*did you mean `offline`",
        ),
        ({"ofline": "offline"}, "unknown election reason 'ofline'\n.*did you mean `offline`"),
        ({"offline": {"weight": 1}}, "neither a name nor a table with a name"),
        ({"offline": 7}, "7 is neither a name nor a table with a name"),
        (
            {"offline": {"name": "weighted", "wieght": 1}},
            "'weighted' of the plugin weighty rejected its options: .*wieght",
        ),
        ({"offline": {"name": "weighted", "weight": -1}}, "rejected its options: weight is below 0"),
    ],
)
def test_a_bad_choice_is_a_usage_error(offer: Offer, choices: dict[str, Any], message: str) -> None:
    plugins = load_plugins([offer("weighty", [Weighted])], installed=False)
    with pytest.raises(UsageError, match=message) as raised:
        plugins.selectors_for(choices)
    assert raised.value.exit_status == 2


def test_duplicate_name_error_names_both_plugins(offer: Offer) -> None:
    modules = [offer("zeta", [Weighted]), offer("alpha", [Weighted])]
    for order in (modules, modules[::-1]):
        with pytest.raises(UsageError, match="leader selector 'weighted': alpha and zeta"):
            load_plugins(order, installed=False)


def test_a_plugin_that_cannot_be_imported_is_named() -> None:
    with pytest.raises(UsageError, match="the plugin no_such_plugin cannot be imported"):
        load_plugins(["no_such_plugin"], installed=False)


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        (
            "kct_divides",
            "def made():\n    return 1 / 0\n\n\nmade()\n",
            "{file}:2: the plugin kct_divides cannot be imported: ZeroDivisionError: division by zero\n  -> fix the plugin",
        ),
        (
            "kct_no_json",
            "import json\njson.loads('{')\n",
            "{file}:2: the plugin kct_no_json cannot be imported: JSONDecodeError: ",
        ),
        ("kct_no_python", "\ndef x(:\n", "{file}:2: the plugin kct_no_python cannot be imported: SyntaxError: invalid"),
        (
            "kct_needs",
            "import kct_is_missing\n",
            "{file}:1: the plugin kct_needs cannot be imported: ModuleNotFoundError: No module named 'kct_is_missing'\n"
            "  -> fix the plugin",
        ),
        (
            "kct_speechless",
            "class Bad(Exception):\n    def __str__(self):\n        return 1 / 0\n\n\nraise Bad\n",
            "{file}:6: the plugin kct_speechless cannot be imported: Bad: <Bad whose str raises ZeroDivisionError>",
        ),
    ],
)
def test_import_error_has_the_location(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, text: str, message: str
) -> None:
    (tmp_path / f"{name}.py").write_text(text)
    monkeypatch.syspath_prepend(str(tmp_path))
    with pytest.raises(UsageError) as raised:
        load_plugins([name], installed=False)
    assert str(raised.value).startswith(message.format(file=tmp_path / f"{name}.py"))


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("kct_not_there", f"install the plugin, {WHERE}"),
        ("kct_not_there.inner", f"install the plugin, {WHERE}"),
        (
            "kct_not_there.py",
            f"give the module name (`kct_not_there`) instead of the file name, and {WHERE}",
        ),
        (
            "./lib/kct_mine.py",
            f"give the module name (`kct_mine`) instead of the file name, and {WHERE}",
        ),
        ("", "give the module name, as in `import my_plugin`"),
    ],
)
def test_hint_for_a_name_that_is_not_a_module(name: str, hint: str) -> None:
    with pytest.raises(UsageError, match="cannot be imported") as raised:
        load_plugins([name], installed=False)
    assert raised.value.hint == hint


@pytest.mark.parametrize("file", ["kct_space/inner.py", "kct_space/__init__.py", "kct_space.py"])
def test_shell_command_sets_pythonpath_for_a_plugin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, file: str) -> None:
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).touch()
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.delenv("PYTHONPATH", raising=False)
    _pythonpath.cache_clear()
    assert shell_command(["kcontroller", "doctor"], ["kct_space.inner"]) == f"PYTHONPATH={tmp_path} kcontroller doctor"
    _pythonpath.cache_clear()


def test_ctrl_c_during_import_propagates(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kct_slow.py").write_text("raise KeyboardInterrupt\n")
    monkeypatch.syspath_prepend(str(tmp_path))
    with pytest.raises(KeyboardInterrupt):
        load_plugins(["kct_slow"], installed=False)


def test_rejects_unknown_hook(offer: Offer) -> None:
    with pytest.raises(UsageError, match="kcontroller_leader_selektors"):
        load_plugins([offer("typo", [], hook="kcontroller_leader_selektors")], installed=False)


def test_a_plugin_that_fails_is_named(offer: Offer) -> None:
    with pytest.raises(UsageError, match=r"the plugin broken failed in kcontroller_leader_selectors: .*boom"):
        load_plugins([offer("broken", RuntimeError("boom"))], installed=False)


def test_an_offer_needs_a_name(offer: Offer) -> None:
    with pytest.raises(UsageError, match="offers a leader selector without a name"):
        load_plugins([offer("nameless", [object()])], installed=False)


def test_rejects_option_that_is_not_json(offer: Offer) -> None:
    plugins = load_plugins([offer("kct_dated", [Weighted])], installed=False)
    with pytest.raises(UsageError, match=r"the option `weight` is \[datetime.date.*cannot be passed on to a node"):
        plugins.selectors.make({"name": "weighted", "weight": [date(2030, 1, 1)]})
