"""Where the spans of timeline.json begin and end."""

import pytest

from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.history.transactions import WIPE
from tests.tools.histories.cluster_verdicts import (
    assigns,
    cluster,
    controls,
    entry,
    ephemeral,
    expires,
    granted,
    leads,
    put,
    state_path,
    txn,
)
from tests.tools.histories.events import S, at, exits, history
from tests.tools.histories.service_runs import Service

NO_FINDINGS = {"invariants": [], "faults": []}


def spans(events, row, *keys, **findings):
    document = timeline(history(*events), NO_FINDINGS | findings)
    return [tuple(span[key] for key in keys) for span in document[row]]


def connection(t_s, state, writer="node-1"):
    return at(t_s, "zk.state", writer=writer, state=state, session="0x1")


def test_the_run_has_a_start_an_end_and_a_last_event():
    document = timeline(cluster(exits(61, 1)), NO_FINDINGS)
    assert document["started_us"] == 5 * S
    assert document["ended_us"] == 60 * S
    assert document["last_us"] == 61 * S
    assert "clients" not in document


def test_the_writes_of_a_service_have_a_row():
    assert timeline(Service().write(1, 0, "ok").history(), NO_FINDINGS)["clients"]


SESSIONS = {
    "write": ([txn(2, node=1), txn(3, node=2)], None, None),
    "repeated creation": ([txn(2, node=1, type="create-session")], None, None),
    "expiry": ([expires(2, 1)], 2 * S, "expired"),
    "close": ([txn(2, node=1, type="close-session")], 2 * S, "closed"),
    "expiry of another session": ([expires(2, 2)], None, None),
    "wipe": ([txn(2, type=WIPE)], 2 * S, None),
    "wipe after the expiry": ([expires(2, 1), txn(3, type=WIPE)], 2 * S, "expired"),
}


@pytest.mark.parametrize(("events", "to_us", "ended"), SESSIONS.values(), ids=SESSIONS)
def test_a_session_lasts_until_zookeeper_ends_it(events, to_us, ended):
    opened = [granted(1), txn(1, node=1, type="create-session")]
    assert spans([*opened, *events], "sessions", "node", "from_us", "to_us", "ended") == [(1, S, to_us, ended)]


def test_a_connection_state_lasts_until_the_next_of_the_same_process():
    events = [
        connection(1, "connected"),
        connection(2, "closed", "node-2"),
        connection(3, "expired"),
        connection(4, "closed"),
    ]
    assert spans(events, "sessions", "state", "to_us") == [("connected", 3 * S), ("expired", 4 * S)]


TERMS = {
    "resignation": ([at(3, "controller.resigned", writer="node-1", epoch=1), exits(4, 1)], 3 * S),
    "resignation from another epoch": ([at(3, "controller.resigned", writer="node-1", epoch=2)], None),
    "exit": ([exits(3, 1)], 3 * S),
    "exit of an earlier process": ([exits(2, 1)], None),
    "exit of another node": ([exits(3, 2)], None),
    "stop": ([at(3, "node.stopping", writer="node-1", node=1)], 3 * S),
    "own start": ([at(3, "node.started", writer="node-1", node=1)], None),
    "start of the next process": ([at(3, "node.started", writer="node-1.1", node=1)], 3 * S),
}


@pytest.mark.parametrize(("events", "to_us"), TERMS.values(), ids=TERMS)
def test_a_node_acts_as_the_controller_until_it_resigns_or_its_process_ends(events, to_us):
    elected = at(2, "controller.elected", writer="node-1", epoch=1)
    assert spans([elected, *events], "controllers", "view", "node", "to_us") == [("node", 1, to_us)]


def test_zookeeper_has_no_controller_between_an_expiry_and_the_next_election():
    events = [controls(1, 0, 1), expires(2, 0), controls(3, 1, 2)]
    assert spans(events, "controllers", "node", "epoch", "from_us", "to_us") == [(0, 1, S, 2 * S), (1, 2, 3 * S, None)]


LEADERS = {
    "new leader": (leads(3, 2, 1), [(0, 3 * S), (2, None)]),
    "new epoch": (leads(3, 0, 1), [(0, 3 * S), (0, None)]),
    "offline": (leads(3, -1, 1), [(0, 3 * S), (None, None)]),
    "leader that is no number": (leads(3, "2", 1), [(0, 3 * S), (None, None)]),
    "ISR change": (leads(3, 0, isr=[0]), [(0, None)]),
    "reassignment": (assigns(3, [0, 2]), [(0, None)]),
    "state that is no object": (txn(3, put(state_path(), [])), [(0, None)]),
}


@pytest.mark.parametrize(("event", "expected"), LEADERS.values(), ids=LEADERS)
def test_a_partition_has_a_span_per_leader_and_epoch_from_its_creation(event, expected):
    events = [assigns(1, [0, 1]), leads(2, 0), event]
    assert spans(events, "leaders", "leader", "to_us") == [(None, 2 * S), *expected]


@pytest.mark.parametrize(
    "findings",
    [
        {"failovers": [{"path": "/leader"}]},
        {"invariants": [entry("one-owner(/leader)", "held")]},
        {"invariants": [entry("one-owner(/leader)", "held")], "failovers": [{"path": "/leader"}]},
    ],
    ids=["failover", "invariant", "both"],
)
def test_a_leader_znode_has_its_owner_and_its_claim_once(findings):
    claim = at(2, "program.said", node=1, said={"leads": "/leader"}, since_us=2 * S)
    events = [granted(1), txn(1, ephemeral("/leader"), node=1), claim]
    assert spans(events, "owners", "view", "from_us", **findings) == [("zookeeper", S), ("program", 2 * S)]
