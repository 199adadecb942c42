"""`no_lost_writes` and `one_writer` on built histories."""

import pytest

from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.znode_invariants import no_lost_writes, one_writer
from tests.tools.histories.service_checks import NODES
from tests.tools.histories.service_events import (
    LEADER,
    Call,
    applied_partition,
    create,
    delete,
    engine,
    has_session,
    history,
    read,
    write,
)

(NO_LOSS,) = no_lost_writes()
(ONE_WRITER,) = one_writer()


def test_reports_who_acknowledged_lost_writes_and_when() -> None:
    run = history(
        [write(1, 0), write(4, 0), write(5, 0), write(6, 1), read(["0@1", "1@6"])], *applied_partition(3, 8, 0)
    )
    result = NO_LOSS.evaluate(run)
    assert (result["name"], result["verdict"]) == ("no-lost-writes", "violated")
    assert result["seen"] == (
        "2 of 4 acknowledged writes are lost: node 0 acknowledged 2 from 4.010 s to 5.010 s, during fault f "
        '(partition on node 0), 3.000 s to 8.000 s; the final read of node 1 lacks "0@4", "0@5"'
    )
    assert [one.value for one in write_analysis(run).lost] == ["0@4", "0@5"]


def test_writes_acknowledged_after_a_fault_are_not_during_it() -> None:
    stale = [write(7, 0, took_s=1.1), write(8.5, 0), write(8.7, 0), write(8.9, 0)]
    run = history([write(6.5, 1), *stale, write(9, 1), read(["1@6.5", "1@9"])], *applied_partition(3, 8, 0))
    lost = NO_LOSS.evaluate(run)
    for result in (lost, ONE_WRITER.evaluate(run)):
        assert "from 8.100 s to 8.910 s, after fault f " in result["seen"]
    assert (lost["witness"]["lost"], len(lost["witness"]["writes"])) == (4, 3)


SEVEN = write(1, 0, value=7)
LOSSES = {
    "unacknowledged": ([SEVEN, write(2, 0, "info"), write(3, 0, "fail"), read([7])], "held", ""),
    "acknowledged during the read": ([SEVEN, write(18.9, 0, took_s=0.15), read([7])], "held", ""),
    "retry after fail": ([write(0.5, 1, "fail", value=7), SEVEN, read([7.0])], "held", ""),
    "two pages": ([SEVEN, write(2, 0), read(["0@2"], t_s=18), read([7])], "held", ""),
    "one node is down": (
        [SEVEN, read(None, 0, "fail"), read([7])],
        "held",
        "node 0, whose final read failed",
    ),
    "other workload": ([SEVEN, write(2, 0, workload="b"), read([7])], "unknown", "b has no final read"),
    "other workload is read too": ([SEVEN, write(2, 0, workload="b"), read([7, "0@2"])], "held", ""),
    "one node lacks it": ([SEVEN, read([7], 0), read([], 2)], "violated", "read of node 2 lacks 7"),
    "true is not 1": ([SEVEN, write(2, 0, value=1), read([7, True])], "violated", "1 of 2"),
    "lost duplicate": ([SEVEN, write(2, 0, value=7), read([])], "violated", "2 of 2"),
    "duplicate": ([SEVEN, write(2, 0, "info", value=7), read([7])], "unknown", "the value 7 more than once"),
    "failed read": ([SEVEN, read(None, 1, "fail", error="down")], "unknown", "no successful final read: down"),
    "no final read": ([SEVEN, read([7], final=False)], "unknown", "has no final read"),
    "other type": ([SEVEN, read(["7"])], "unknown", 'wrote 7 but read "7"'),
    "rows": ([SEVEN, read([[7]])], "unknown", "wrote 7 but read [7]"),
    "all rejected": ([write(1, 0, "fail"), read([])], "never exercised", "none of 1 writes"),
    "no writes": ([], "never exercised", "no workload printed"),
}


@pytest.mark.parametrize(("calls", "verdict", "seen"), LOSSES.values(), ids=LOSSES)
def test_no_lost_writes(calls: list[Call], verdict: str, seen: str) -> None:
    run = history(calls)
    result = NO_LOSS.evaluate(run)
    assert result["verdict"] == verdict
    assert seen in "; ".join((result["seen"], *result.get("unchecked", ())))
    assert (write_analysis(run).lost is None) == (verdict not in ("held", "violated"))


def test_silent_final_command_is_unknown_even_if_another_workload_held() -> None:
    started = engine(0, "workload.started", workload="b", name="command", arguments={"final_command": "read"})
    result = NO_LOSS.evaluate(history([SEVEN, write(2, 0, workload="b"), read([7])], started))
    assert (result["verdict"], result["seen"]) == ("unknown", "the workload b has no successful final read")


@pytest.mark.parametrize(
    ("arguments", "reads", "verdict"),
    [
        pytest.param({"skip_unread_nodes": False}, [read([7], 0), read([7], 1)], "unknown", id="replicas"),
        pytest.param({"skip_unread_nodes": False}, [read([7], 0), read([], 1)], "violated", id="proven loss"),
        pytest.param({"skip_unread_nodes": False}, [read([7], 0)], "held", id="only the leader responds"),
        pytest.param({"skip_unread_nodes": False}, [read([7], 0), read([7], 2)], "held", id="retried by the client"),
        pytest.param({"skip_unread_nodes": True}, [read([7], 0), read([7], 1)], "held", id="replay of an old run"),
        pytest.param({}, [read([7], 0), read([7], 1)], "held", id="old run"),
    ],
)
def test_a_node_that_could_not_be_read(arguments: dict[str, bool], reads: list[Call], verdict: str) -> None:
    started = engine(0, "workload.started", workload="command-0", name="command", arguments=arguments)
    result = NO_LOSS.evaluate(history([SEVEN, read(None, 2, "fail"), *reads], started))
    assert result["verdict"] == verdict
    assert ("no successful final read of node 2;" in result["seen"]) == (verdict == "unknown")


def tries_all(*accepting: set[int]) -> list[Call]:
    """One round per second, in which the client writes to each of three nodes."""
    return [
        write(second + node / 10, node, "ok" if node in nodes else "fail")
        for second, nodes in enumerate(accepting)
        for node in range(3)
    ]


def test_reports_two_writers() -> None:
    result = ONE_WRITER.evaluate(history(tries_all({0}, {0}, {0, 1}, {0, 1}, {0, 1}, {1}), *applied_partition(1, 5, 0)))
    assert result["verdict"] == "violated"
    assert result["seen"] == (
        "nodes 0 and 1 both accepted writes from 2.110 s to 4.010 s, during fault f (partition on node 0), 1.000 s to "
        '5.000 s; node 1 acknowledged "1@2.1" at 2.110 s, between writes that node 0 acknowledged at 2.010 s and 3.010 s'
    )


THERE_AND_BACK = [write(1, 0), write(2, 1), write(3, 0)]
WRITERS = {
    "failover": (tries_all({0}, {0}, set(), {1}, {1}), "held"),
    "failover within a round": (tries_all({0}, {0, 1}, {1}), "held"),
    "quick failback": (tries_all({0}, {1}, {0}, {1}), "held"),
    "follows the leader": ([write(1, 0), write(2, 1), write(8, 1), write(9, 0)], "held"),
    "follows after a timeout": ([write(1.1, 0, "info", took_s=0.5), *THERE_AND_BACK], "held"),
    "slow acknowledgement": ([write(1, 0), write(1.5, 0, took_s=1), write(2, 1), write(3, 1)], "held"),
    "queued until the failback": ([write(1, 0), write(2, 1), write(3, 0, took_s=9)], "held"),
    "interleaved": (THERE_AND_BACK, "violated"),
    "one write hangs": ([write(0.5, 0, "info", took_s=15), *THERE_AND_BACK], "violated"),
    "a client per node": ([write(1, 0), write(2, 1, workload="b"), write(3, 0)], "violated"),
    "resumed old leader": ([write(1, 0), write(9, 1), write(10, 0), write(11, 1)], "violated"),
    "one node is tried": ([write(1, 0), write(2, 0)], "never exercised"),
    "the other node rejects": ([write(1, 0), write(1.5, 1, "fail"), write(2, 0)], "held"),
    "no node": ([write(1, None)], "never exercised"),
}


@pytest.mark.parametrize(("calls", "verdict"), WRITERS.values(), ids=WRITERS)
def test_one_writer(calls: list[Call], verdict: str) -> None:
    assert ONE_WRITER.evaluate(history(calls))["verdict"] == verdict


def test_failback_in_zookeepers_log_is_not_two_writers() -> None:
    failover = [*NODES, create(0.5, "0xa", LEADER), delete(1.4, "0xa", LEADER), create(1.5, "0xb", LEADER)]
    failback = [delete(2.4, "0xb", LEADER), create(2.5, "0xa", LEADER)]
    assert ONE_WRITER.evaluate(history(THERE_AND_BACK, *failover))["verdict"] == "violated"
    assert ONE_WRITER.evaluate(history(THERE_AND_BACK, *failover, *failback))["verdict"] == "held"


def test_failback_from_a_third_node_excuses_nothing() -> None:
    moves = [create(0.5, "0xa", LEADER), delete(1.4, "0xa", LEADER), create(1.5, "0xd", LEADER)]
    moves += [delete(2.4, "0xd", LEADER), create(2.5, "0xa", LEADER), has_session(2, 0.1, "0xd")]
    assert ONE_WRITER.evaluate(history(THERE_AND_BACK, *NODES, *moves))["verdict"] == "violated"


def test_max_gap_limits_the_distance_of_two_writes() -> None:
    assert one_writer(max_gap="1s")[0].evaluate(history(THERE_AND_BACK))["verdict"] == "held"
