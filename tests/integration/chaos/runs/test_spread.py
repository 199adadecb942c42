"""`spread_s` gives a fault another moment in each seed, and keeps the file's order and overlaps."""

import sys
import tomllib

import pytest

from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun
from pytest_kcontroller.errors import UsageError

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = { name = "spread", duration_s = 12 }
cluster = { session_timeout_ms = 1000 }

[[faults]]
id = "first"
kind = "pause"
target = "node:1"
at_s = 1
spread_s = 10
duration_s = 2
"""
LATER = """
[[faults]]
id = "during"
kind = "pause"
target = "node:2"
at_s = 2
duration_s = 0.5

[[faults]]
id = "conflicting"
kind = "pause"
target = "node:1"
at_s = 4
duration_s = 0.5
"""
GATE = """
campaign = { name = "gate", duration_s = 40 }
cluster = { session_timeout_ms = 1000 }
thresholds = { max_longest_outage_s = 4 }
topics = [{ name = "orders", replicas = [[0, 1, 2]], config = { "min.insync.replicas" = 2 } }]
workload = [{ kind = "produce", idempotent = true, rate = 2, ready_s = 30 }]
"""
"""Two brokers that are dead at once stop all writes. One does not."""
REJECTS_WRITES = 'kind = "admin", action = "set_config", topic = "orders", setting = "max.message.bytes", value = "1"'
HOLD = '[[faults]]\nkind = "hold"\ntarget = "controller"\n'
PLUGIN = """
from dataclasses import dataclass

from kcontroller_chaos.faults import Fault, parameter
from pytest_kcontroller.hookspecs import hookimpl


@dataclass(frozen=True, kw_only=True)
class Ripple(Fault):
    "Spreads."

    kind = "ripple"
    spread_s: str = parameter("near", "how far")

    async def inject(self, on):
        pass

    async def observe(self, on):
        return {}


@hookimpl
def kcontroller_faults():
    return [Ripple]
"""


def load(text, **options):
    return RunSpec(campaign=text, backend="sim", **options).load_campaign()


def starts_s(campaign, seed):
    actions = build_schedule(campaign, seed).actions
    return {action.id: action.at_us / 1e6 for action in actions if action.at_us is not None}


def kill(node, keys, duration_s=6):
    return f'[[faults]]\nkind = "kill"\ntarget = "node:{node}"\nduration_s = {duration_s}\n{keys}\n'


def admin(at_s, topic="late"):
    return f'[[workload]]\nkind = "admin"\naction = "create_topic"\ntopic = "{topic}"\nat_s = {at_s}\n'


def verdicts(text, seeds, out):
    specs = [RunSpec(campaign=text, seed=seed, backend="sim", out=out) for seed in seeds]
    return {run.verdict for run in InProcessExecutor().run(specs)}


@pytest.fixture
def late_seed():
    """A seed whose first fault starts after the times of both later ones."""
    campaign = load(CAMPAIGN + LATER)
    return next(seed for seed in range(100) if starts_s(campaign, seed)["first"] > 6)


def test_the_seeds_cover_the_whole_span():
    campaign = load(CAMPAIGN)
    assert {int(starts_s(campaign, seed)["first"]) for seed in range(200)} == set(range(1, 11))


def test_an_optional_fault_does_not_overtake(late_seed):
    starts = starts_s(load(CAMPAIGN + LATER + "if_possible = true\n"), late_seed)
    assert list(starts) == ["first", "during", "conflicting"]


@pytest.mark.parametrize("second", ["at_s = 1", "at_s = 1\nspread_s = 15", "at_s = 2\nspread_s = 15"])
def test_a_planned_overlap_happens_in_every_seed(second, tmp_path):
    gate = GATE + kill(0, "at_s = 1\nspread_s = 15") + kill(1, second)
    assert verdicts(gate, range(1, 4), tmp_path) == {"violated"}


def test_clients_see_the_effect_of_an_admin_action_that_moves_past_the_end(tmp_path):
    gate = GATE.replace("workload = [", f"workload = [{{ {REJECTS_WRITES}, at_s = 30 }}, ")
    text = gate + kill(2, "at_s = 1\nspread_s = 15", duration_s=2)
    campaign = load(text)
    seed = next(seed for seed in range(100) if starts_s(campaign, seed)["admin-0"] > campaign.duration_s)

    shrunk = campaign_text(campaign, build_schedule(campaign, seed).actions, seed, "shrunk")

    assert verdicts(text, [seed], tmp_path) == {"violated"}
    assert verdicts(shrunk, [seed], tmp_path) == {"violated"}


def test_clients_see_the_effect_of_an_admin_action_that_a_moved_fault_triggers(tmp_path):
    gate = GATE.replace("duration_s = 40", "duration_s = 16")
    gate = gate.replace("workload = [", f'workload = [{{ {REJECTS_WRITES}, when = "healed:fault-0" }}, ')
    text = gate + kill(2, "at_s = 1\nspread_s = 15", duration_s=2)
    campaign = load(text)
    seed = next(seed for seed in range(100) if starts_s(campaign, seed)["fault-0"] > 15)

    shrunk = campaign_text(campaign, build_schedule(campaign, seed).actions, seed, "shrunk")

    assert verdicts(text, [seed], tmp_path) == {"violated"}
    assert verdicts(shrunk, [seed], tmp_path) == {"violated"}


def test_a_timed_fault_does_not_catch_up_with_a_triggered_one(tmp_path):
    first = kill(0, "at_s = 1\nspread_s = 15", duration_s=2)
    triggered = kill(1, 'when = "healed:fault-0"\nafter_ms = 2000')
    assert verdicts(GATE + first + triggered + kill(2, "at_s = 16"), (11, 14, 19), tmp_path) == {"held"}


@pytest.mark.parametrize("duration_s", [0.5, 2])
def test_an_earlier_hold_keeps_its_admin_action(duration_s, late_seed, tmp_path):
    hold = HOLD + f"at_s = 0.5\nduration_s = {duration_s}\n"
    assert verdicts(CAMPAIGN + hold + admin(1.5), [late_seed], tmp_path) == {"held"}


def test_an_admin_action_meets_the_later_fault_that_it_is_planned_in(late_seed, tmp_path):
    text = CAMPAIGN + kill(2, "at_s = 5") + admin(8) + "replication_factor = 3\n"
    (run,) = InProcessExecutor().run([RunSpec(campaign=text, seed=late_seed, backend="sim", out=tmp_path)])

    (operation,) = run.details["operations"]
    assert "larger than the number of brokers (2)" in operation["why"]


@pytest.mark.parametrize(("duration_s", "moves"), [(6, False), (20, True)])
def test_an_admin_action_moves_only_within_an_earlier_fault(duration_s, moves, late_seed):
    starts = starts_s(load(CAMPAIGN + kill(2, "at_s = 0", duration_s) + admin(1.5)), late_seed)
    assert starts["admin-0"] == pytest.approx(starts["first"] + 0.5 if moves else 1.5, abs=0.2)


def test_an_admin_action_does_not_overtake_one_that_stays(late_seed):
    starts = starts_s(load(CAMPAIGN + kill(2, "at_s = 0", 12) + admin(1.5) + admin(3, "later")), late_seed)
    assert list(starts) == ["fault-1", "admin-0", "admin-1", "first"]


def test_a_trigger_does_not_time_out_before_its_admin_action(late_seed, tmp_path):
    triggered = kill(2, 'when = "znode.created:/brokers/topics/late"', duration_s=2)
    assert verdicts(CAMPAIGN + triggered + admin(11), [late_seed], tmp_path) == {"held"}


@pytest.mark.parametrize(
    ("other", "moves"),
    [
        pytest.param(kill(2, 'when = "healed:first"'), True, id="triggered by the moved fault"),
        pytest.param(kill(2, "at_s = 0", 1) + kill(0, 'when = "healed:fault-1"'), False, id="triggered by another"),
        pytest.param(HOLD + "at_s = 0.5\nif_possible = true\n", False, id="optional hold"),
        pytest.param(HOLD + "at_s = 0\n" + admin(0.5, "early"), False, id="hold for a second action"),
        pytest.param(HOLD + "at_s = 1.2\n", True, id="moved hold"),
        pytest.param(kill(2, 'at_s = 0\nwhen = "write:1"', 1), False, id="crash point"),
        pytest.param('[generator]\nfaults = ["kill"]\n', False, id="generator"),
    ],
)
def test_an_admin_action_moves_only_if_what_may_depend_on_it_does(other, moves, late_seed):
    starts = starts_s(load(CAMPAIGN + admin(1.5) + other), late_seed)
    assert starts["admin-0"] == pytest.approx(starts["first"] + 0.5 if moves else 1.5, abs=0.2)


def test_a_greater_spread_of_a_later_fault_covers_its_own_span():
    campaign = load(CAMPAIGN.replace("spread_s = 10", "spread_s = 2") + kill(2, "at_s = 4\nspread_s = 8"))
    schedules = [starts_s(campaign, seed) for seed in range(200)]
    assert {int(starts["first"]) for starts in schedules} == {1, 2}
    assert {int(starts["fault-1"]) for starts in schedules} == set(range(4, 12))


def test_later_faults_wait_and_a_replay_keeps_the_moment(late_seed, tmp_path):
    (run,) = InProcessExecutor().run([RunSpec(campaign=CAMPAIGN + LATER, seed=late_seed, backend="sim", out=tmp_path)])
    (replay,) = InProcessExecutor().run([StoredRun.load(run.directory, out=tmp_path).spec])

    faults = {fault["id"]: fault for fault in run.details["faults"]}
    assert run.verdict == "held"
    assert faults["first"]["applied_us"] <= faults["during"]["applied_us"] < faults["first"]["healed_us"]
    assert faults["first"]["healed_us"] <= faults["conflicting"]["applied_us"]
    assert replay.details["faults"] == run.details["faults"]


def test_a_shrunk_file_has_the_chosen_moment_and_the_same_order(late_seed):
    campaign = load(CAMPAIGN + LATER)
    chosen_s = starts_s(campaign, late_seed)["first"]

    text = campaign_text(campaign, build_schedule(campaign, late_seed).actions, late_seed + 1, "shrunk")

    times = {fault["id"]: fault["at_s"] - chosen_s for fault in tomllib.loads(text)["faults"]}
    assert times == pytest.approx({"first": 0, "during": 1, "conflicting": 3})
    assert "spread_s" not in text


def test_a_shrunk_file_keeps_the_delay_without_the_fault_that_caused_it(late_seed):
    campaign = load(CAMPAIGN + LATER)
    _, *remaining = build_schedule(campaign, late_seed).actions

    during, conflicting = tomllib.loads(campaign_text(campaign, remaining, late_seed, "shrunk"))["faults"]

    assert during["at_s"] == pytest.approx(starts_s(campaign, late_seed)["during"])
    assert conflicting["at_s"] == pytest.approx(during["at_s"] + 2)


def test_a_shrunk_file_keeps_the_delay_of_an_admin_action(late_seed):
    campaign = load(CAMPAIGN + admin(2))
    _, action = build_schedule(campaign, late_seed).actions

    (written,) = tomllib.loads(campaign_text(campaign, [action], late_seed, "shrunk"))["workload"]

    assert written["at_s"] == pytest.approx(starts_s(campaign, late_seed)["first"] + 1, abs=0.2)


def test_in_a_shrunk_file_an_admin_action_still_follows_its_hold():
    hold = CAMPAIGN.replace('"pause"', '"hold"').replace('"node:1"', '"controller"')
    campaign = load(hold + admin(1.5))

    shrunk = tomllib.loads(campaign_text(campaign, build_schedule(campaign, 1).actions, 1, "shrunk"))

    assert shrunk["workload"][0]["at_s"] == pytest.approx(shrunk["faults"][0]["at_s"] + 0.5)


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("at_s = 1", 'when = "write:1"', "both `spread_s` and `when`"),
        ("at_s = 1", 'at_s = 1\nwhen = "write:1"', "both `spread_s` and `when`"),
        ("at_s = 1", "at_s = 3", "could start at 13 s, after the end"),
        ("spread_s = 10", "spread_s = -1", "spread_s"),
    ],
)
def test_an_impossible_spread_is_rejected(old, new, problem):
    with pytest.raises(UsageError, match=problem):
        load(CAMPAIGN.replace(old, new))


def test_a_plugins_own_key_keeps_its_meaning(tmp_path, monkeypatch, request):
    (tmp_path / "ripples.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    request.addfinalizer(lambda: sys.modules.pop("ripples", None))

    campaign = load(
        CAMPAIGN.replace("pause", "ripple").replace("spread_s = 10", 'spread_s = "far"'), plugins=("ripples",)
    )

    (action,) = build_schedule(campaign, 1).actions
    assert action.parameters == {"spread_s": "far"}
    assert action.at_us / 1e6 == pytest.approx(1, abs=0.2)
