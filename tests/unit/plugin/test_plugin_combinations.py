"""Plugins in combination: one selector for several reasons, replaced built-in names, and names that resemble others."""

import sys
from types import ModuleType, SimpleNamespace

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import PluginChosen, SelectorDefinesPreferred
from pytest_kcontroller.plugin import importing
from pytest_kcontroller.plugin.failures import WHERE, error_location, import_hint
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.options import encode_selectors, split_choice
from pytest_kcontroller.plugin.precedence import is_builtin, without_replaced
from pytest_kcontroller.plugin.survey import survey
from pytest_kcontroller.plugin.versions import versions

OFFLINE = ElectionReason.OFFLINE
PREFERRED = ElectionReason.PREFERRED
REASSIGNED = ElectionReason.REASSIGNED


class Weighted:
    name = "weighted"

    def __init__(self, weight=1):
        self.weight = weight

    def select(self, partition, reason):
        return None

    def assign(self, request, draw):
        return {}


def named(name, **attributes):
    return type("Named", (Weighted,), {"name": name, **attributes})


@pytest.fixture
def plugin(monkeypatch):
    """Creates an importable plugin. Each keyword is a hook without its prefix, with the hook's result."""

    def create(name, **results):
        module = ModuleType(name)
        for hook, result in results.items():
            setattr(module, f"kcontroller_{hook}", hookimpl(lambda result=result: result))
        monkeypatch.setitem(sys.modules, name, module)
        return name

    return create


def load(*modules):
    return load_plugins(modules, installed=False)


def test_one_selector_gets_the_options_of_each_reason(plugin):
    plugins = load(plugin("team", leader_selectors=[Weighted]))
    choices = {
        "offline": {"name": "weighted", "weight": 2},
        "preferred": {"name": "weighted", "weight": 3},
        "reassigned": "weighted",
    }
    selectors = plugins.selectors_for(choices)
    assert [selectors[reason].weight for reason in (OFFLINE, PREFERRED, REASSIGNED)] == [2, 3, 1]
    assert choices["offline"] == {"name": "weighted", "weight": 2}


def test_equal_choices_share_no_instance(plugin):
    plugins = load(plugin("team", leader_selectors=[Weighted]))
    choices = {"offline": "weighted", "preferred": "weighted"}
    first = plugins.selectors_for(choices)
    assert first[OFFLINE] is not first[PREFERRED]
    assert first[OFFLINE] is not plugins.selectors_for(choices)[OFFLINE]


def test_options_of_each_reason_are_encoded():
    choices = {"offline": {"name": "a", "by_broker": {1: 2}}, "preferred": {"name": "a", "order": (3,), "weight": 0}}
    encoded = encode_selectors(choices)
    assert [list(choice["$python"]) for choice in encoded.values()] == [["by_broker"], ["order"]]
    assert split_choice(encoded["preferred"]) == ("a", {"order": (3,), "weight": 0})


@pytest.mark.parametrize("reason", ["reassigned", "preferred", "controlled_shutdown"])
def test_selector_is_checked_for_each_of_its_reasons(plugin, reason):
    plugins = load(plugin("team", leader_selectors=[named("mine", reasons=("offline",))]))
    with pytest.raises(UsageError, match=f"does not serve the reason {reason}") as raised:
        plugins.selectors_for({"offline": "mine", reason: "mine"})
    assert raised.value.where == f"selectors.{reason}"


def test_each_reason_and_the_strategy_get_an_event(plugin):
    mine = named("mine", defines_preferred_leader=True)
    plugins = load(plugin("team", leader_selectors=[mine], assignment_strategies=[named("mine")]))
    choices = {"offline": "mine", "preferred": "mine", "reassigned": "noop"}
    events = plugins.chosen(choices | {"controlled_shutdown": "controlled-shutdown"}, "mine")
    assert [(event.plugin, event.reason, event.builtin) for event in events if isinstance(event, PluginChosen)] == [
        ("mine", "offline", False),
        ("mine", "preferred", False),
        ("noop", "reassigned", True),
        ("mine", None, False),
    ]
    assert events.count(SelectorDefinesPreferred(plugin="mine")) == 1
    assert SelectorDefinesPreferred(plugin="mine") not in plugins.chosen({"offline": "mine"}, "striped")


@pytest.mark.parametrize(
    ("selectors", "assignment", "expected"),
    [
        ({}, None, False),
        ({"controlled_shutdown": {"name": "controlled-shutdown"}}, {"name": "striped"}, False),
        ({"offline": "offline", "preferred": "noop"}, None, True),
        ({"preferred": "offline"}, "striped", True),
        ({}, "rack-aware", True),
    ],
)
def test_default_that_is_named_is_no_choice(selectors, assignment, expected):
    assert bool(load().chosen(selectors, assignment or "striped")) is expected


@pytest.mark.parametrize("module", ["a_team", "z_team", "kcontroller_plugins_team"])
def test_plugin_replaces_a_builtin_selector_in_any_order(plugin, module):
    mine = named("controlled-shutdown")
    plugins = load(plugin(module, leader_selectors=[mine, named("offline-2")]))
    reason = ElectionReason.CONTROLLED_SHUTDOWN
    assert type(plugins.selectors_for({})[reason]) is mine
    assert is_builtin(type(plugins.builtin_selector(reason)).__module__)
    assert plugins.selectors.plugin_of("controlled-shutdown") == module
    assert plugins.chosen_reasons({}) == [reason]


def test_strategy_replaces_only_the_builtin_of_its_own_kind(plugin):
    plugins = load(plugin("team", assignment_strategies=[named("striped"), named("offline")]))
    assert plugins.chosen({}, "striped")
    assert plugins.chosen_reasons({}) == []
    assert is_builtin(type(plugins.assignments.make_builtin("striped")).__module__)


@pytest.mark.parametrize("modules", [("a_team", "b_team"), ("a_team", "z_team"), ("y_team", "z_team")])
def test_two_plugins_cannot_both_replace_a_builtin(plugin, modules):
    with pytest.raises(UsageError, match=f"selector 'offline': {modules[0]} and {modules[1]}"):
        load(*(plugin(module, leader_selectors=[named("offline")]) for module in modules))


def test_plugin_that_is_named_twice_or_whose_hook_is_imported_counts_once(plugin):
    team = plugin("team", leader_selectors=[Weighted])
    importer = plugin("importer", assignment_strategies=[Weighted])
    sys.modules[importer].kcontroller_leader_selectors = sys.modules[team].kcontroller_leader_selectors
    plugins = load(team, importer, team)
    assert plugins.selectors.plugin_of("weighted") == team
    assert plugins.assignments.plugin_of("weighted") == importer


def test_misspelled_hook_is_rejected_beside_a_valid_one(plugin):
    with pytest.raises(UsageError, match="unknown hook kcontroller_mutant:"):
        load(plugin("team", leader_selectors=[Weighted], mutant=[]))


@pytest.mark.parametrize("in_kafka", [True, False])
def test_kafka_compat_uses_a_replacing_mutant_only_if_it_is_in_kafka(plugin, in_kafka):
    mine = SimpleNamespace(name="KAFKA-9478", in_kafka=in_kafka)
    (mutant,) = load("kcontroller_chaos.mutants", plugin("team", mutants=[mine])).compat_mutants(["KAFKA-9478"])
    assert (mutant is mine) is in_kafka


def test_only_builtins_with_exactly_the_same_name_are_replaced():
    builtin = "kcontroller_chaos.faults"
    offered = [(builtin, "kill"), (builtin, "kill-all"), (builtin, "pause"), ("a", "kill"), ("b", "pause")]
    assert without_replaced(offered, str) == [(builtin, "kill-all"), ("a", "kill"), ("b", "pause")]


def test_survey_compares_kind_and_name(plugin):
    modules = [
        plugin("first", leader_selectors=[Weighted, named("offline"), named("striped")]),
        plugin("other_kind", assignment_strategies=[Weighted]),
        plugin("second", leader_selectors=[named("a-new-one"), Weighted]),
        plugin("third", leader_selectors=[Weighted]),
    ]
    found = survey(modules, builtin=(), more=lambda _: [])[-4:]
    duplicate = "it offers the leader selector 'weighted', which first offers too"
    assert [entry.problem for entry in found] == ["", "", duplicate, duplicate]
    assert [entry.replaces for entry in found] == [(("leader selector", "offline"),), (), (), ()]


@pytest.mark.parametrize(
    ("name", "expected"),
    [("conftest.py", True), ("a-1/b.c/conftest.py", True), ("my_conftest.py", False), ("tests.conftest", False)],
)
def test_only_the_exact_file_name_is_a_conftest(name, expected):
    assert importing.is_conftest(name) is expected


@pytest.mark.parametrize(("missing", "installable"), [("team", True), ("team.a.b", True), ("tea", False)])
def test_hint_to_install_needs_the_plugin_or_its_package_to_be_missing(missing, installable):
    hint = import_hint("team.a.b", ModuleNotFoundError(name=missing))
    assert (hint == f"install the plugin, {WHERE}") is installable


def test_error_location_is_the_innermost_frame_of_the_plugins_package():
    call = None
    for module in ("team_tools", "team.util.inner", "team.selectors.mine"):
        scope = {"__name__": module, "inner": call}
        exec(compile("def call(): inner()", module, "exec"), scope)
        call = scope["call"]
    with pytest.raises(TypeError) as raised:
        call()
    assert error_location("team.selectors.mine", raised.value) == "team.util.inner:1"


def test_version_comes_from_the_distribution_of_the_top_level_package(tmp_path, monkeypatch, plugin):
    metadata = tmp_path / "kct_team-1.2.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Name: kct-team\nVersion: 1.2\n")
    (metadata / "RECORD").write_text("kct_team_plugins/__init__.py,,\nkct_single.py,,\n")
    monkeypatch.syspath_prepend(tmp_path)
    sys.modules[plugin("kct_team")].__version__ = "7"
    expected = {"kct_team_plugins.selectors.mine": "kct-team 1.2", "kct_single": "kct-team 1.2", "kct_team": "7"}
    assert expected.items() <= versions(list(expected)).items()
