"""A fault can hit a node that is still recovering from an earlier fault, and both are observed and healed."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.catalogue.placement import STEP_POINTS
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.search.in_process import InProcessExecutor
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.sim import crash_points
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

HEAD = """\
[campaign]
name = "overlap"
duration_s = 8

[cluster]
session_timeout_ms = 1000

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3
"""
FIRST = '[[faults]]\nid = "first"\nkind = "{}"\ntarget = "controller"\nat_s = 2\n'
SECOND = '[[faults]]\nid = "second"\nkind = "{}"\nduration_s = 2\n'


def events_of(directory: Path, faults: str) -> list[dict[str, Any]]:
    """Runs the faults, which must all be observed and healed, and returns the history."""
    (run,) = InProcessExecutor().run([RunSpec(campaign=HEAD + faults, backend="sim", out=str(directory))])
    assert run.verdict == "held", (run.parts, run.violated)
    assert run.directory is not None
    return list(read_history(run.directory / "history").events)


def only(events: list[dict[str, Any]], kind: str, **fields: object) -> dict[str, Any]:
    (event,) = (e for e in events if e["kind"] == kind and fields.items() <= e.items())
    return event


def test_campaigns_and_the_simulator_name_the_same_points() -> None:
    assert STEP_POINTS == crash_points.STEP_POINTS


@pytest.mark.slow
@pytest.mark.parametrize("second", ["kill", exhaustive("pause"), exhaustive("restart")])
@pytest.mark.parametrize(
    ("first", "phase"),
    [
        ("kill", "startup"),
        ("bounce", "startup"),
        ("restart", "catch-up"),
        ("graceful_stop", "shutdown"),
        ("restart", "shutdown"),
    ],
)
def test_crash_point_interrupts_a_process_fault(tmp_path: Path, first: str, phase: str, second: str) -> None:
    events = events_of(
        tmp_path, FIRST.format(first) + SECOND.format(second) + f'target = "any"\nwhen = "{phase}:1"\nat_s = 1.5\n'
    )
    reached, node = only(events, "crash-point.reached"), only(events, "fault.asked", fault="first")["node"]
    assert (reached["phase"], reached["node"]) == (phase, node)
    assert only(events, "recovery.interrupted", fault="first", by="second")["node"] == node
    assert only(events, "fault.observed", fault="first")["evidence"]["exited_us"]
    assert only(events, "fault.healed", fault="second")


@pytest.mark.parametrize(
    ("first", "phase"), [("depose", "resignation"), ("kill", "failover"), ("session_expiry", "reconnection")]
)
def test_crash_point_waits_for_its_phase(tmp_path: Path, first: str, phase: str) -> None:
    events = events_of(
        tmp_path, FIRST.format(first) + SECOND.format("kill") + f'target = "any"\nwhen = "{phase}:1"\nat_s = 1.5\n'
    )
    reached, asked = only(events, "crash-point.reached"), only(events, "fault.asked", fault="first")
    assert reached["phase"] == phase
    assert reached["t_us"] >= asked["t_us"]
    assert (reached["node"] == asked["node"]) == (phase != "failover")


def test_each_count_is_another_kind_of_step(tmp_path: Path) -> None:
    faults = FIRST.format("depose") + SECOND.format("pause") + 'target = "any"\nwhen = "failover:{}"\nat_s = 1.5\n'
    steps = [
        only(events_of(tmp_path, faults.format(count)), "crash-point.reached")["step"] for count in range(1, 30, 7)
    ]
    assert len(set(steps)) == len(steps)
    assert {step.partition(" ")[0] for step in steps} == {"before", "after"}
    assert any(step.endswith("with a watch") for step in steps)


def test_kill_while_the_node_waits_for_its_old_registration(tmp_path: Path) -> None:
    second = SECOND.format("kill") + 'target = "same"\nwhen = "recovering:first"\nafter_ms = 200\n'
    events = events_of(tmp_path, FIRST.format("bounce") + second)
    first = only(events, "fault.asked", fault="first")
    assert only(events, "fault.asked", fault="second")["node"] == first["node"]
    assert only(events, "fault.observed", fault="first")["evidence"]["interrupted_by"] == "second"
    expired = only(events, "zk.txn", type="close-session", session=first["session"])
    assert only(events, "fault.applied", fault="second")["t_us"] < expired["t_us"]


def test_same_needs_a_trigger_that_names_a_fault() -> None:
    with pytest.raises(UsageError, match="`same` needs a trigger that names a fault"):
        RunSpec(campaign=HEAD + SECOND.format("kill") + 'target = "same"\nat_s = 1\n').load_campaign()


def test_generated_follow_ups_can_be_exported() -> None:
    generator = '[generator]\nfaults = ["kill", "restart", "depose"]\ncrash_points = 0.5\nfollow_ups = 0.9\n'
    generator += "every_s = [0.2, 0.5]\nlasting_s = [0.1, 0.5]\nheal_before_end_s = 1\n"
    spec, points = RunSpec(campaign=HEAD + generator), set[str]()
    campaign = spec.load_campaign()
    for seed in range(5):
        actions = build_schedule(campaign, seed).actions
        exported = replace(spec, campaign=campaign_text(campaign, actions, seed, "")).load_campaign()
        assert [(one.when, one.target) for one in exported.faults] == [(one.when, one.target) for one in actions]
        points |= {str(one.when).partition(":")[0] for one in actions}
    assert {"recovering", "failover", "startup"} <= points


@pytest.mark.parametrize("second", ['kind = "pause"', 'kind = "partition"\nmode = "zookeeper"'])
def test_healing_a_group_waits_for_an_interrupted_shutdown(tmp_path: Path, second: str) -> None:
    """The other member's exit is evidence enough for the group, so its healing begins while the node is still held."""
    first = FIRST.format("restart").replace("controller", "others")
    trigger = 'target = "any"\nwhen = "shutdown:1"\nat_s = 1.5\nduration_s = 2\n'
    events = events_of(tmp_path, f'{first}[[faults]]\nid = "second"\n{second}\n{trigger}')
    node = only(events, "recovery.interrupted")["node"]
    assert only(events, "process.exited", node=node)["status"] == 0
