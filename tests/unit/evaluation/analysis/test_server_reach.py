"""The output says which nodes a fault on one ZooKeeper server reached, moved or expired."""

import pytest

from kcontroller_chaos.analysis.server_faults import server_faults
from kcontroller_chaos.effects import ZooKeeperDown, ZooKeeperLag, encode_effect
from kcontroller_chaos.evaluation.host_trouble import host_trouble
from kcontroller_chaos.evaluation.server_lines import server_line, server_notes
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.events import S
from tests.tools.histories.service_events import END, engine, exited, expired, granted, txn

SESSIONS = ("0xa", "0xb")
LAG = ZooKeeperLag(delay_ms=1500)
FOLLOWER = ZooKeeperDown(servers="follower")


def move(t_s, node, server):
    return engine(t_s, "session.moved", node=node, session=SESSIONS[node], server=server)


def run(servers, effect, *events, epoch=1, **evidence):
    """The nodes start on these `servers`. The fault is on server 1, from 5 s to 10 s. A lag targets node 0."""
    node = 0 if isinstance(effect, ZooKeeperLag) else None
    named = {"fault": "f", "fault_kind": "mine", "mode": None, "node": node}
    steps = [
        engine(5, "fault.asked", **named, effects=[encode_effect(effect)]),
        engine(5.5, "fault.applied", **named),
        engine(6, "fault.observed", **named, evidence={"servers": [1], **evidence}),
        engine(10, "fault.healed", **named),
    ]
    for node, server in enumerate(servers):
        steps += [granted(1, node, SESSIONS[node]), move(2, node, server)]
    txns = [txn(0.5, "0xf", "create-session"), *(event for event in events if "zxid" in event)]
    txns = [event | {"zxid": event["zxid"] + (epoch << 32)} for event in txns]
    return build_history([*steps, *txns, *(event for event in events if "zxid" not in event), END])


CASES = {
    "one of two": (run((1, 2), LAG), "1 reached node 0", []),
    "all": (run((1, 1), LAG), "1 reached nodes 0, 1", ["all nodes used the lagging"]),
    "the only node": (run((1,), LAG), "1 reached node 0", []),
    "none": (run((2, 3), FOLLOWER), "1 reached no node", ["no node was connected"]),
    "one has left before": (run((1, 2), FOLLOWER, move(4, 0, 3)), "1 reached no node", ["no node was connected"]),
    "one joins": (run((1, 2), LAG, move(7, 1, 1)), "1 reached nodes 0, 1", ["all nodes used the lagging"]),
    "one joins afterwards": (run((1, 2), LAG, move(11, 1, 1)), "1 reached node 0", []),
    "one moves": (run((1, 2), FOLLOWER, move(7, 0, 3)), "1 reached node 0; node 0 moved to another server", []),
    "the leader": (run((2, 3), ZooKeeperDown(servers="leader")), "1, the leader, reached nodes 0, 1", []),
    "a node on the leader": (
        run((3, 2), LAG, move(5.2, 0, 1), moved=True),
        "1 reached node 0; it first disconnected node 0 from the leader, which cannot lag",
        [],
    ),
    "two lags": (run((1, 2), LAG, server=2), "2 reached node 1", []),
    "expiry": (
        run((1, 2), LAG, expired(8, "0xa"), expired(9, "0xb")),
        "1 reached node 0; the session of node 0 expired",
        ["the lag expired"],
    ),
    "expiry after an exit": (run((1, 2), LAG, exited(6, 0), expired(10, "0xa")), "1 reached node 0", []),
    "later expiry": (run((1, 2), LAG, expired(15, "0xa")), "1 reached node 0", []),
}


@pytest.mark.parametrize(("history", "line", "notes"), CASES.values(), ids=CASES)
def test_line_and_notes(history, line, notes):
    [entry] = server_faults(history)
    assert server_line(entry) == f"f (mine) on ZooKeeper server {line}"
    for found, start in zip(server_notes([entry]), notes, strict=True):
        assert found.startswith(f"fault f: {start}")


def test_nothing_is_reported_without_a_choice_of_servers():
    assert server_faults(run((1, 1), FOLLOWER, epoch=0)) == []
    assert server_faults(run((1, 1), ZooKeeperDown(servers="all"))) == []
    assert server_faults(run((), FOLLOWER)) == []


def test_the_verdict_has_the_entries_and_the_notes():
    verdicts = evaluate_history(run((2, 3), FOLLOWER), invariants=[])
    assert [entry["spared"] for entry in verdicts["server_faults"]] == [[0, 1]]
    assert server_notes(verdicts["server_faults"])[0] in verdicts["notes"]


@pytest.mark.parametrize(
    ("lag", "session", "blamed"), [(LAG, "0xa", False), (LAG, "0xb", True), (ZooKeeperLag(delay_ms=150), "0xa", True)]
)
def test_a_stall_of_the_host_is_not_blamed_for_an_expiry_by_a_long_lag(lag, session, blamed):
    stall = engine(8, "host.stalled", since_us=5 * S, until_us=8 * S, part="harness", timeout_ms=4000)
    assert bool(host_trouble(run((1, 2), lag, stall, expired(9, session)))) == blamed
