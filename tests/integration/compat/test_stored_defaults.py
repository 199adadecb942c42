"""A stored run, a regression test and a shrunk campaign keep the defaults of the release that wrote them."""

import json
import sys
import tomllib
from dataclasses import replace

import pytest

from kcontroller_chaos.campaign import keys
from kcontroller_chaos.history import former, read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, StoredSchedule, regression, run, shrink
from kcontroller_chaos.search.compared_variants import with_schedule_of
from pytest_kcontroller.errors import UsageError
from tests.tools.campaign_texts import shrunk_text
from tests.tools.stored_runs import unpacked

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

LATER = {
    "allow_overlap": False,
    "count": 5,
    "default_loss_limit": True,
    "fault_during_plan": True,
    "layout_configs": True,
    "plugin_defaults": "2.0",
    "probe": True,
    "rate": 1,
    "request_timeout_s": 3,
    "restarts_wait": True,
    "retry_same_leader": True,
    "session_timeout_ms": 2000,
    "skip_unread_nodes": False,
    "spread_s": 1,
    "strict_policies": True,
}
"""Another value than the former one for each key."""
STATED_OTHERWISE = (
    "count",
    "fault_during_plan",
    "layout_configs",
    "probe",
    "restarts_wait",
    "skip_unread_nodes",
    "spread_s",
)
"""A file that repeats a run states the effect of these defaults, such as the topics' configs and the delay."""
KILL = """
campaign = { name = "kill", duration_s = 6 }
topics = [{ name = "orders", partitions = 3, replication_factor = 3 }]
faults = [{ kind = "kill", target = "controller", at_s = 1, duration_s = 4 }]
workload = [{ kind = "produce" }]
"""
PLACEMENT = """
campaign = { name = "placement", duration_s = 3 }
cluster = { nodes = 4, assignment = "%s" }
topics = [{ name = "initial", partitions = 12, replication_factor = 2 }]
workload = [{ kind = "admin", action = "create_topic", at_s = 0.2, topic = "late", partitions = 12, replication_factor = 2 }]
"""
ELECTION = """
campaign = { name = "election", duration_s = 12 }
cluster = { nodes = 4, selectors = { preferred = "equal" }, session_timeout_ms = 1000 }
topics = [{ name = "orders", replicas = [[1, 2, 3]] }]
faults = [
    { kind = "kill", target = "node:1", at_s = 0.5, duration_s = 11 },
    { kind = "kill", target = "node:2", at_s = 0.5, duration_s = 3 },
]
workload = [{ kind = "admin", action = "elect_preferred", at_s = 9, topic = "orders" }]
"""
PLUGIN = """
from kcontroller_plugins import RankingSelector, RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl

class Equal(RankingSelector):
    name = "equal"

    def rank(self, partition, broker):
        return 0

class Plain(RankingStrategy):
    name = "plain"

class Turns(RankingStrategy):
    name = "turns"
    take_turns = True

class Wrapper:
    name = "wrapper"

    def assign(self, request, draw):
        return dict(Plain().assign(request, draw))

@hookimpl
def kcontroller_leader_selectors():
    return [Equal]

@hookimpl
def kcontroller_assignment_strategies():
    return [Plain, Turns, Wrapper]
"""


@pytest.fixture(autouse=True)
def later_release(monkeypatch):
    """Changes the defaults, as a later release may."""
    monkeypatch.setattr("kcontroller_chaos.campaign.file.current_defaults", lambda gate: LATER)


@pytest.fixture
def plugin(pytester):
    pytester.makepyfile(tie_breaks=PLUGIN)
    pytester.syspathinsert()
    return ("tie_breaks",)


def result(spec):
    return run(spec, executor=InProcessExecutor())[0]


def values_in(spec):
    """Returns the values that a run would use, or for a key that this campaign lacks, its default."""
    campaign = spec.load_campaign()
    values = dict(campaign.defaults)
    values |= {key: getattr(campaign.cluster, key) for key in values if hasattr(campaign.cluster, key)}
    values["allow_overlap"] = campaign.allow_overlap
    (producer,) = campaign.client_workloads
    return values | {key: getattr(producer.workload, key) for key in values if hasattr(producer.workload, key)}


def final_state(directory):
    return read_history(directory / "history").tree["partitions"]


def test_a_changed_default_has_its_former_value_in_the_table():
    released = {"nodes": 3, "log_dirs": 1, "zookeeper": 1, "assignment_fallback": False}
    released |= {"plugin_limit_s": 1.0, "controllers": 0, "security": "PLAINTEXT"}
    current = {key.name: key.default for key in keys.CLUSTER.keys if key.default not in (None, {}, [])}
    assert {name: value for name, value in current.items() if name not in former.DEFAULTS} == released
    assert LATER.keys() == former.DEFAULTS.keys()


def test_only_stored_data_has_the_former_defaults():
    new = RunSpec(campaign=KILL)
    assert values_in(new) == LATER
    assert values_in(with_schedule_of(new.load_campaign(), new)) == LATER, "a variant of `compare` is new"
    assert values_in(replace(new, schedule=StoredSchedule(1, ()))) == former.DEFAULTS
    assert values_in(replace(new, campaign=shrunk_text(KILL))) == former.DEFAULTS


def test_a_stated_key_wins():
    spec = RunSpec(campaign=shrunk_text(KILL + "cluster = { session_timeout_ms = 700 }"))
    assert values_in(spec) == former.DEFAULTS | {"session_timeout_ms": 700}


def test_new_data_keeps_its_defaults_when_they_change_again(tmp_path, monkeypatch):
    found = result(RunSpec(campaign=KILL, backend="sim", mutant="KAFKA-3143", out=tmp_path))
    monkeypatch.setattr("kcontroller_chaos.campaign.file.current_defaults", lambda gate: former.DEFAULTS)
    assert values_in(StoredRun.load(found.directory).spec) == LATER
    shrunk = shrink(found.directory, out=tmp_path, executor=InProcessExecutor())
    for spec in (regression.spec_in(shrunk.test), RunSpec(campaign=shrunk.exported.campaign)):
        assert values_in(spec) == LATER | {key: former.DEFAULTS[key] for key in STATED_OTHERWISE}
        assert spec.load_campaign().delay_s == 0.618


@pytest.mark.fixed_times("the archive has runs of real backends, which are only unpacked")
def test_shrinking_an_old_run_states_the_former_defaults(tmp_path):
    (old,) = unpacked("1.3.0", tmp_path).glob("explore/*")
    shrunk = shrink(old, out=tmp_path / "runs", executor=InProcessExecutor())
    cluster = tomllib.loads(shrunk.exported.campaign)["cluster"]
    assert (cluster["plugin_defaults"], cluster["strict_policies"]) == ("1.3", False)


@pytest.mark.fixed_times("the archive has runs of real backends, which are only unpacked")
@pytest.mark.parametrize("name", ["lenient", "ties"])
def test_a_run_of_1_3_0_replays_as_it_ran(name, tmp_path, monkeypatch):
    (old,) = unpacked("1.3.0", tmp_path).glob(f"{name}/*")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "team", raising=False)
    spec = StoredRun.load(old, out=tmp_path / "runs").spec
    replayed = result(spec)
    assert (replayed.verdict, final_state(replayed.directory)) == ("held", final_state(old))
    changed = result(replace(spec, defaults=LATER | {"session_timeout_ms": 3000}))
    assert (changed.verdict, final_state(changed.directory)) != ("held", final_state(old))
    sys.modules.pop("team")


@pytest.mark.parametrize(
    ("strategy", "changes"), [("plain", True), ("wrapper", True), ("capacity-weighted", True), ("turns", False)]
)
def test_a_strategy_takes_turns_as_in_its_release_unless_it_sets_that(strategy, changes, plugin, tmp_path):
    def replicas(release):
        spec = RunSpec(campaign=PLACEMENT % strategy, backend="sim", plugins=plugin, out=tmp_path)
        state = final_state(result(replace(spec, defaults={"plugin_defaults": release})).directory)
        return [(partition["topic"], partition["replicas"]) for partition in state]

    differing = {old[0] for old, new in zip(replicas("1.3"), replicas("2.0"), strict=True) if old != new}
    assert differing == ({"initial", "late"} if changes else set())


@pytest.mark.parametrize(("release", "leader"), [("1.3", 2), ("2.0", 3)])
def test_equal_ranks_move_a_leader_as_in_their_release(release, leader, plugin, tmp_path):
    spec = RunSpec(campaign=ELECTION, backend="sim", plugins=plugin, out=tmp_path)
    directory = result(replace(spec, defaults={"plugin_defaults": release})).directory
    elections = read_history(directory / "history").rows("leader.elected")
    assert [row["leader"] for row in elections if row["t_us"] < 11_000_000][-1] == leader


def test_a_misspelt_rule_cannot_make_an_old_run_look_fixed(pytester):
    rule = "def kcontroller_chek(self, partition, reason, choice): ...\n\n    def rank("
    pytester.makepyfile(misspelt_rule=PLUGIN.replace("def rank(", rule))
    pytester.syspathinsert()
    spec = RunSpec(campaign=ELECTION, plugins=("misspelt_rule",), schedule=StoredSchedule(1, ()))
    with pytest.raises(UsageError, match="did you mean `kcontroller_check`"):
        spec.load_campaign()


def test_a_cut_in_a_shrunk_campaign_resets_unless_it_states_otherwise():
    """Before 0.4.0, every cut did."""
    cut = KILL.replace('"kill", target', '"partition", target')
    texts = (shrunk_text(cut), shrunk_text(cut.replace("at_s", "reset = false, at_s")), cut)
    assert [RunSpec(campaign=text).load_campaign().faults[0].fault.reset for text in texts] == [True, False, False]


@pytest.mark.parametrize("defaults", [{"nodez": 1}, {"strict_policies": "yes"}, []])
def test_damaged_defaults_are_an_error(defaults, tmp_path):
    directory = result(RunSpec(campaign=KILL, backend="sim", out=tmp_path)).directory
    metadata = json.loads((directory / "run.json").read_text())
    (directory / "run.json").write_text(json.dumps(metadata | {"defaults": defaults}))
    with pytest.raises(UsageError, match="defaults"):
        StoredRun.load(directory)
