"""The order in which conflicting faults and admin actions run when faults take longer than planned, on the simulator."""

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

CONFLICT_TIMEOUT_S = 10
"""Simulated time is not scaled."""
HOLD = 'kind = "hold"\npoint = "controller.before-state-write"'
KILL, LATENCY = 'kind = "kill"', 'kind = "latency"\nmode = "zookeeper"'
PAUSE, EXPIRY = 'kind = "pause"', 'kind = "session_expiry"\nmode = "natural"'


def fault_events(
    folder: Path, *faults: str, duration_s: float, first: str = LATENCY, must: bool = False
) -> list[dict[str, Any]]:
    """Returns the fault events. All faults target node 1, and all but `first` are latencies. `must` makes them
    required.
    """
    common = f'target = "node:1"\nif_possible = {json.dumps(not must)}\n'
    tables = [
        f"[[faults]]\n{first if number == 0 else LATENCY}\n{common}{fault}\n" for number, fault in enumerate(faults)
    ]
    return [event for event in history_of(folder, tables, duration_s) if event["kind"].startswith("fault.")]


def history_of(
    folder: Path, tables: list[str], duration_s: float = 12, status: int = 0, *, allow_overlap: bool = False
) -> list[dict[str, Any]]:
    head = f'[campaign]\nname = "c"\nduration_s = {duration_s}\nallow_overlap = {json.dumps(allow_overlap)}\n'
    head += '[[topics]]\nname = "orders"\nreplication_factor = 3\n'
    (folder / "c.toml").write_text(head + "".join(tables))
    done = run_kcontroller("campaign", "run", "c.toml", "--backend", "sim", cwd=folder, timeout=scaled(120))
    assert done.returncode == status, done.stdout + done.stderr
    (history,) = folder.glob("runs/c/*/history/engine.jsonl")
    return [json.loads(line) for line in history.read_text().splitlines()]


def table(name: str, kind: str, node: int, at_s: float, **more: object) -> str:
    keys = {"id": name, "target": f"node:{node}", "at_s": at_s, **more}
    return f"[[faults]]\n{kind}\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def check_order(events: list[dict[str, Any]], *expected: str) -> None:
    """Each expected step is written like "a healed"."""
    order = map(" ".join, steps([event for event in events if event["kind"].startswith("fault.")]))
    assert [step for step in order if step in expected] == list(expected)


def steps(events: list[dict[str, Any]]) -> list[tuple[str, str]]:
    return [(event["fault"], event["kind"].removeprefix("fault.")) for event in events]


@pytest.mark.slow
def test_optional_fault_waits_for_the_conflicting_one(tmp_path: Path) -> None:
    events = fault_events(tmp_path, "at_s = 1\nduration_s = 2", "at_s = 1.5\nduration_s = 0.5", duration_s=6)
    each = ["asked", "applied", "observed", "healed"]
    assert steps(events) == [(fault, step) for fault in ("fault-0", "fault-1") for step in each]


@pytest.mark.slow
def test_optional_fault_waits_for_its_node_to_restart(tmp_path: Path) -> None:
    """While the node is down it has no session, so there are no claims to compare."""
    events = fault_events(tmp_path, "at_s = 1\nduration_s = 2", "at_s = 2\nduration_s = 0.5", duration_s=8, first=KILL)
    each = ["asked", "applied", "observed", "healed"]
    assert steps(events) == [(fault, step) for fault in ("fault-0", "fault-1") for step in each]


def test_optional_fault_is_skipped_after_the_conflict_timeout(tmp_path: Path) -> None:
    long_s = CONFLICT_TIMEOUT_S + 5
    events = fault_events(
        tmp_path, f"at_s = 1\nduration_s = {long_s}", "at_s = 2\nduration_s = 1", duration_s=long_s + 3
    )
    (skipped,) = (event for event in events if event["kind"] == "fault.skipped")
    assert skipped["fault"] == "fault-1"
    assert (
        skipped["why"]
        == f"the fault on node 1 conflicts with the active fault fault-0 (waited {CONFLICT_TIMEOUT_S:g} s)"
    )


@pytest.mark.slow
def test_missed_armed_fault_is_skipped_only_when_healed(tmp_path: Path) -> None:
    """Observation has timed out, but the fault could still fire until it is healed."""
    events = fault_events(tmp_path, "at_s = 1\nduration_s = 8", "at_s = 2\nduration_s = 1", duration_s=10, first=HOLD)
    assert steps([event for event in events if event["fault"] == "fault-0"]) == [
        ("fault-0", step) for step in ("asked", "applied", "skipped")
    ]
    (skipped,) = (event for event in events if event["kind"] == "fault.skipped")
    assert skipped["why"] == "no evidence within 5 s"
    assert skipped["t_us"] >= 9_000_000


@pytest.mark.slow
def test_triggered_optional_fault_does_not_wait(tmp_path: Path) -> None:
    events = fault_events(
        tmp_path, "at_s = 1\nduration_s = 4", 'when = "observed:fault-0"\nduration_s = 1', duration_s=7
    )
    (skipped,) = (event for event in events if event["kind"] == "fault.skipped")
    (healed,) = (event for event in events if event["kind"] == "fault.healed")
    assert (skipped["fault"], skipped["why"]) == (
        "fault-1",
        "the fault on node 1 conflicts with the active fault fault-0",
    )
    assert skipped["t_us"] < healed["t_us"]


@pytest.mark.slow
@pytest.mark.parametrize("first", [KILL, exhaustive(EXPIRY)], ids=["kill", "expiry"])
@pytest.mark.parametrize("lasts", ["duration_s = 0.01", ""])
def test_required_fault_waits_for_its_predecessors(tmp_path: Path, first: str, lasts: str) -> None:
    """Observing the first fault takes a session timeout, and the jitter is longer than each fault."""
    times = [f"at_s = {at_s}\n{lasts}" for at_s in (1, 1.01, 1.02, 1.03)]
    events = fault_events(tmp_path, *times, duration_s=8, first=first, must=True)
    each = ["asked", "applied", "observed", "healed"]
    assert steps(events) == [(f"fault-{number}", step) for number in range(4) for step in each]


def test_overlapping_required_faults_run_concurrently(tmp_path: Path) -> None:
    times = ("at_s = 1\nduration_s = 4", "at_s = 2\nduration_s = 1")
    order = steps(fault_events(tmp_path, *times, duration_s=8, first='kind = "latency"', must=True))
    assert order.index(("fault-1", "healed")) < order.index(("fault-0", "healed"))


def test_trigger_timeout_starts_when_the_delayed_fault_starts(tmp_path: Path) -> None:
    times = ("at_s = 1", "at_s = 1.1\nduration_s = 0.8", 'when = "healed:fault-1"', 'when = "healed:fault-2"')
    events = fault_events(tmp_path, *times, duration_s=2, first=KILL, must=True)
    assert steps(events)[-1] == ("fault-3", "healed")


def test_fault_planned_during_a_delayed_one_is_delayed_too(tmp_path: Path) -> None:
    tables = [
        table("a", KILL, 1, 1),
        table("b", PAUSE, 1, 1.5, duration_s=1.5),
        table("c", PAUSE, 2, 2, duration_s=0.3),
    ]
    events = history_of(tmp_path, tables)
    check_order(events, "a healed", "b applied", "c applied", "c healed", "b healed")
    delayed = [(event["action"], round(event["waited_s"])) for event in events if event["kind"] == "schedule.delayed"]
    assert delayed == [("b", 3), ("c", 3)]


def test_waits_for_a_predecessor_that_overlapped_another(tmp_path: Path) -> None:
    tables = [table("a", LATENCY, 1, 1, duration_s=1.2), table("b", EXPIRY, 1, 1.7), table("c", KILL, 1, 2.7)]
    check_order(history_of(tmp_path, tables), "b applied", "a healed", "b healed", "c applied")


@pytest.mark.parametrize("lasts", [{"duration_s": 8}, {"until": "epoch.changed"}], ids=str)
def test_does_not_wait_for_a_node_that_is_down_by_plan(tmp_path: Path, lasts: dict[str, object]) -> None:
    tables = [
        table("a", LATENCY, 2, 0.2, duration_s=2.5),
        table("b", KILL, 1, 1, **lasts),
        table("c", PAUSE, 1, 3, duration_s=1),
    ]
    check_order(history_of(tmp_path, tables, status=6), "c not-applied", "b healed")


@pytest.mark.slow
def test_until_waits_for_delayed_faults(tmp_path: Path) -> None:
    kills = [table(f"k{number}", KILL, 1, 1 + number / 2) for number in range(5)]
    check_order(history_of(tmp_path, [*kills, table("a", LATENCY, 2, 0.5, until="healed:k4")]), "k4 healed", "a healed")


@pytest.mark.slow
def test_waiting_optional_fault_blocks_nothing(tmp_path: Path) -> None:
    first, optional = table("a", LATENCY, 1, 0.5, until="observed:c"), table("b", LATENCY, 1, 1, if_possible=True)
    check_order(history_of(tmp_path, [first, optional, table("c", KILL, 2, 2)]), "c observed", "a healed", "b applied")


def creating(at_s: float) -> str:
    return f'[[workload]]\nkind = "admin"\naction = "create_topic"\ntopic = "more-{at_s}"\nat_s = {at_s}\n'


def test_jitter_never_reorders_admin_actions(tmp_path: Path) -> None:
    (file := tmp_path / "c.toml").write_text(
        '[campaign]\nname = "c"\nduration_s = 3\n' + "".join(map(creating, (2.1, 2, 2.2)))
    )
    campaign = load_campaign(file)
    orders = {tuple(action.id for action in build_schedule(campaign, seed).actions) for seed in range(50)}
    assert orders == {("admin-1", "admin-0", "admin-2")}


@pytest.mark.slow
@pytest.mark.parametrize("late", [PAUSE, 'kind = "late_ephemerals"'])
def test_admin_action_keeps_its_time_with_allow_overlap(tmp_path: Path, late: str) -> None:
    tables = [table("a", KILL, 1, 1), table("b", late, 1, 1.5, duration_s=1), creating(2)]
    events = history_of(tmp_path, tables, allow_overlap=True)
    kinds = [event["kind"] for event in events]
    assert kinds.index("admin.invoke") < kinds.index("fault.healed")


def test_admin_action_waits_until_the_hold_is_armed(tmp_path: Path) -> None:
    first = [table("a", KILL, 1, 1), table("b", LATENCY, 1, 1.5)]
    events = history_of(tmp_path, [*first, table("c", HOLD, 0, 2, target="controller"), creating(3), creating(3.5)])
    order = [(event["kind"], event.get("fault")) for event in events]
    assert order.index(("fault.applied", "c")) < order.index(("admin.invoke", None))
    assert [event["op"] for event in events if event["kind"] == "admin.invoke"] == ["admin-0", "admin-1"]


def holding(name: str, at_s: float, **more: object) -> str:
    return table(name, HOLD, 0, at_s, target="controller", **more)


NO_OP_ACTION = '[[workload]]\nkind = "admin"\naction = "elect_preferred"\ntopic = "orders"\nat_s = 1.5\n'
LATE = [table("kill", KILL, 1, 0.2, duration_s=0.2), table("next", LATENCY, 1, 0.5)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "first",
    [
        [holding("a", 1)],
        exhaustive([holding("a", 1), NO_OP_ACTION]),
        exhaustive([holding("a", 1, if_possible=True)]),
        exhaustive([*LATE, holding("a", 1)]),
    ],
    ids=["plain", "after a no-op action", "optional", "late"],
)
@pytest.mark.parametrize("lasts", [{}, {"duration_s": 4}], ids=str)
def test_two_holds_and_their_admin_actions_do_not_deadlock(
    tmp_path: Path, first: list[str], lasts: dict[str, object]
) -> None:
    events = history_of(tmp_path, [*first, holding("b", 2, **lasts), creating(3), creating(5)])
    check_order(events, "a observed", "a healed", "b applied", "b observed")


@pytest.mark.slow
def test_hold_gets_the_next_action_if_the_first_misses(tmp_path: Path) -> None:
    actions = [NO_OP_ACTION.replace("1.5", "2.5"), creating(3), creating(5)]
    check_order(history_of(tmp_path, [holding("a", 1), holding("b", 2), *actions]), "a observed", "b observed")


@pytest.mark.slow
def test_optional_hold_takes_no_action_from_a_required_one(tmp_path: Path) -> None:
    kills = [table("k1", KILL, 1, 0.2, duration_s=0.2), table("k2", KILL, 1, 0.7, duration_s=0.2)]
    first = [*kills, table("slow", LATENCY, 1, 1.2, duration_s=3), table("a", HOLD, 2, 0.1, if_possible=True)]
    events = history_of(tmp_path, [*first, holding("b", 1.7, duration_s=2), creating(2.5)])
    check_order(events, "a skipped", "b observed")


def test_hold_is_armed_for_an_action_at_the_same_time(tmp_path: Path) -> None:
    (file := tmp_path / "c.toml").write_text(f'[campaign]\nname = "c"\nduration_s = 3\n{holding("a", 1)}{creating(1)}')
    assert build_schedule(load_campaign(file), 1).during["admin-0"] == ("a",)


@pytest.mark.slow
def test_hold_triggered_by_a_fault_leaves_the_action_to_the_next(tmp_path: Path) -> None:
    between = [table("b", KILL, 1, 1), table("c", LATENCY, 1, 1.5), table("d", PAUSE, 1, 2, duration_s=0.1)]
    events = history_of(tmp_path, [holding("a", 0.5), *between, holding("e", 2.5, duration_s=4), creating(3.5)])
    check_order(events, "a observed", "e observed")


@pytest.mark.slow
@pytest.mark.parametrize(
    "optional",
    [
        table("d", LATENCY, 2, 4, duration_s=2, if_possible=True),
        table("d", LATENCY, 2, 4, until="healed:c", if_possible=True),
        table("d", KILL, 2, 4, duration_s=14, if_possible=True),
    ],
    ids=["short", "until", "long"],
)
def test_optional_fault_never_overtakes_a_required_one(tmp_path: Path, optional: str) -> None:
    first = [table("a", KILL, 1, 1), table("b", PAUSE, 1, 1.5, duration_s=1), table("c", LATENCY, 2, 2, duration_s=1)]
    check_order(history_of(tmp_path, [*first, optional], duration_s=20), "c applied", "d applied")


def test_chain_fails_immediately_if_its_first_fault_never_starts(tmp_path: Path) -> None:
    chain = [f'[[faults]]\n{KILL}\nid = "k{n + 1}"\ntarget = "node:1"\nwhen = "healed:k{n}"\n' for n in range(3)]
    events = history_of(tmp_path, [table("k0", KILL, 1, 1, target="owner-of:/nothing"), *chain], status=6)
    first, *_, last = (event["t_us"] for event in events if event["kind"] == "fault.not-applied")
    assert first == last


def test_waits_for_a_node_that_is_down_until_a_predecessor_heals(tmp_path: Path) -> None:
    tables = [
        table("a", KILL, 1, 1, until="healed:b"),
        table("b", EXPIRY, 2, 2),
        table("c", PAUSE, 1, 3, duration_s=0.2),
    ]
    check_order(history_of(tmp_path, tables), "a healed", "c applied")


def test_optional_hold_is_not_delayed_by_unrelated_faults(tmp_path: Path) -> None:
    events = history_of(tmp_path, [*LATE, holding("a", 1, if_possible=True), creating(1.5)], allow_overlap=True)
    check_order(events, "a observed", "next applied")
