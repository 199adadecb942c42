"""What the rest of a schedule does when a fault lasts until a session of 18 s has expired."""

import json
from dataclasses import replace
from itertools import pairwise

import pytest

from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.history import read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, StoredSchedule
from tests.tools.campaign_texts import shrunk_text
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

CLUSTER = """
[cluster]
session_timeout_ms = 18000
[[topics]]
name = "orders"
replicas = [[1, 2, 0]]
"""
GATE = """
[[workload]]
kind = "produce"
idempotent = true
rate = 0.5
[thresholds]
max_longest_outage_s = 30
"""
JITTER_S = 0.4


def table(header, **keys):
    return f"{header}\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def fault(name, target, kind="kill", **keys):
    return table("[[faults]]", id=name, kind=kind, target=target, **keys)


def spec_of(*tables, duration_s=12, **campaign):
    head = table("[campaign]", name="late", duration_s=duration_s, delay_s=0, **campaign)
    return RunSpec(campaign="".join([head, CLUSTER, *tables]), backend="sim", keep=False)


def held(spec):
    (summary,) = InProcessExecutor().run([spec])
    assert summary.verdict == "held", summary.details["faults"]
    return summary


def periods(spec):
    """Returns the start and the end of each applied fault, in seconds."""
    applied = [fault for fault in held(spec).details["faults"] if fault["applied_us"]]
    return {fault["id"]: (fault["applied_us"] / 1e6, fault["healed_us"] / 1e6) for fault in applied}


FIRST = fault("first", "node:1", at_s=1, duration_s=4)
SECOND = fault("second", "node:2", at_s=9, duration_s=1)


@pytest.mark.parametrize(
    ("keys", "distance_s"),
    [
        ({"duration_s": 4}, 4),
        exhaustive({"duration_s": 8}, 0),
        ({"duration_s": 4, "if_possible": True}, 4),
        exhaustive({"kind": "bounce"}, 8),
        ({"kind": "session_expiry", "mode": "natural", "duration_s": 4}, 4),
    ],
)
def test_a_later_fault_keeps_its_distance(keys, distance_s):
    ran = periods(spec_of(fault("first", "node:1", at_s=1, **keys), SECOND))

    assert ran["second"][0] >= ran["first"][1]
    assert ran["second"][0] - ran["first"][1] == pytest.approx(distance_s, abs=JITTER_S)


def test_optional_faults_do_not_overlap_either():
    kills = [fault(f"kill-{node}", f"node:{node}", at_s=4 * node, duration_s=2, if_possible=True) for node in range(3)]

    ran = sorted(periods(spec_of(*kills)).values())

    assert [later[0] - earlier[1] for earlier, later in pairwise(ran)] == pytest.approx([2, 2], abs=JITTER_S)


def test_allow_overlap_and_stored_data_keep_the_times_of_the_file():
    spec = spec_of(FIRST, SECOND)
    actions = tuple(action.entry for action in build_schedule(spec.load_campaign(), spec.seed).actions)

    ran = periods(spec_of(FIRST, SECOND, allow_overlap=True))

    assert ran["second"][0] < ran["first"][1]
    assert periods(replace(spec, schedule=StoredSchedule(spec.seed, actions))) == ran


def test_only_a_listed_cut_with_a_duration_is_probed():
    cut = {"kind": "partition", "mode": "all", "at_s": 1}
    tables = [fault("timed", "node:1", duration_s=1, **cut), fault("untimed", "node:1", **cut)]
    spec = spec_of(*tables, table("[generator]", faults=["partition:all"]), duration_s=20)
    shrunk = replace(spec, campaign=shrunk_text(spec.campaign))

    def probed(spec):
        return [action.id for action in build_schedule(spec.load_campaign(), 1).actions if action.definition.probe]

    assert (probed(spec), probed(shrunk)) == (["timed"], [])


def test_a_replay_waits_as_its_run_did(tmp_path):
    spec = replace(spec_of(FIRST, SECOND), keep=True, out=tmp_path)

    stored = StoredRun.load(held(spec).directory, out=tmp_path)

    assert periods(stored.spec) == periods(spec)


def test_a_fault_around_a_delayed_one_still_overlaps_it():
    around = fault("around", "node:0", kind="latency", mode="zookeeper", at_s=0, duration_s=11)

    ran = periods(spec_of(around, FIRST, SECOND))

    assert ran["around"][1] - ran["second"][0] == pytest.approx(2, abs=JITTER_S)


def test_a_fault_inside_a_late_one_is_not_delayed():
    ran = periods(spec_of(FIRST, fault("inside", "node:2", kind="pause", at_s=3, duration_s=1)))

    assert ran["inside"][0] - ran["first"][0] == pytest.approx(2, abs=JITTER_S)


def test_admin_actions_wait_too_and_keep_their_order():
    create = table("[[workload]]", kind="admin", action="create_topic", topic="t", replication_factor=3, at_s=5)
    grow = table("[[workload]]", kind="admin", action="add_partitions", topic="t", partitions=4, at_s=5)

    held(spec_of(FIRST, create, grow, table("[thresholds]", operations_ok=2)))


@pytest.mark.parametrize(
    "faults",
    [
        pytest.param(
            [fault("a", "controller", at_s=12), fault("b", "new-controller", kind="depose", when="epoch.changed")],
            id="event after the end",
        ),
        pytest.param(
            [
                fault("a", "node:2", kind="session_flap", at_s=1),
                fault("b", "controller", kind="depose", when="healed:a"),
            ],
            id="slow fault",
        ),
        pytest.param(
            [fault("a", "controller", kind="partition", mode="zookeeper", at_s=1, until="epoch.changed")], id="until"
        ),
    ],
)
def test_a_trigger_outlasts_a_session(faults, tmp_path):
    summary = held(replace(spec_of(*faults), keep=True, out=tmp_path))

    assert not list(read_history(summary.directory / "history").rows("trigger.missed"))


def test_a_trigger_that_nothing_causes_still_times_out():
    (summary,) = InProcessExecutor().run([spec_of(FIRST, fault("b", "node:2", when="epoch.changed"))])

    assert "epoch.changed did not happen in 72 s" in summary.details["faults"][1]["why"]


def test_a_gate_waits_for_the_successor_of_a_killed_leader():
    first = fault("first", "leader-of:orders-0", at_s=1, duration_s=10)
    second = fault("second", "leader-of:orders-0", kind="pause", at_s=8, duration_s=1)

    ran = periods(spec_of(first, second, GATE))

    assert ran["first"][1] - ran["second"][0] == pytest.approx(3, abs=JITTER_S)


def test_a_gate_waits_for_the_successor_of_a_paused_controller():
    first = fault("first", "controller", kind="pause", at_s=1, duration_s=30)
    second = fault("second", "controller", kind="restart", at_s=8)

    ran = periods(spec_of(first, second, GATE))

    assert ran["first"][1] - ran["second"][0] == pytest.approx(23, abs=JITTER_S)


def test_a_gate_does_not_lengthen_a_short_pause_to_get_a_successor():
    first = fault("first", "controller", kind="pause", at_s=1, duration_s=8)
    second = fault("second", "controller", kind="restart", at_s=5)

    (summary,) = InProcessExecutor().run([spec_of(first, second, GATE)])

    assert "is already paused" in summary.details["faults"][1]["why"]


def test_the_hold_of_a_gate_waits_for_the_work_that_an_expiry_causes():
    hold = fault("hold", "controller", kind="hold", at_s=0, duration_s=0.5)

    ran = periods(spec_of(hold, FIRST, GATE))

    assert ran["hold"][1] - ran["first"][0] > 10


def test_the_clients_of_a_gate_outlast_a_late_fault(tmp_path):
    summary = held(replace(spec_of(FIRST, GATE), keep=True, out=tmp_path))

    history = read_history(summary.directory / "history")
    (healed,) = history.rows("fault.healed")
    (ended,) = history.rows("run.ended")
    assert ended["t_us"] - healed["t_us"] > (7 - JITTER_S) * 1e6


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", [1, exhaustive(2), exhaustive(3)])
def test_the_generated_faults_of_a_gate_do_not_overlap(seed):
    spec = spec_of(table("[generator]", faults=["kill", "pause"], lasting_s=[1, 3]), GATE, duration_s=40)

    ran = sorted(periods(replace(spec, seed=seed)).values())

    assert len(ran) > 2
    assert all(earlier[1] <= later[0] for earlier, later in pairwise(ran))


@pytest.mark.parametrize("seed", [1, exhaustive(2), exhaustive(3)])
def test_a_listed_fault_waits_for_generated_ones(seed):
    listed = fault("listed", "leader-of:orders-0", kind="pause", at_s=7, duration_s=2)
    spec = spec_of(listed, table("[generator]", faults=["kill", "pause"], targets=["leader"]), duration_s=14)

    assert "listed" in periods(replace(spec, seed=seed))
