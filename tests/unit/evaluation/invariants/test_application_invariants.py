"""`applications-stay-up` and `producers-recover`, on each side of their rules."""

from dataclasses import replace

import pytest

from kcontroller_chaos.effects import Exit
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants import named
from tests.tools.histories.cluster_zxids import LED, TREE
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, S, at, exits, fault

STAY_UP = named("applications-stay-up")
RECOVER = named("producers-recover")
FAULT = fault(2, 4)
CRASH = at(3, "workload.crashed", workload="own", copy=0, status=1, output=["Traceback", "Boom"], log="logs/own.log")
REFUSAL = at(1, "node.refused-request", why="built-in nodes do not support groups", needs_kafka=True, of_group=True)


def waited(copy=0):
    return at(39, "workload.awaited", workload="own", copy=copy, healed_us=4 * S, since_us=9 * S)


def exited(t_s):
    return at(t_s, "workload.exited", workload="own", copy=0)


def send(t_s, outcome="ok", *, invoked_s=None, f="client-produce", **fields):
    """Without `invoked_s`, the client printed no invoke."""
    step = {"id": t_s * 100, "workload": "own", "process": 0, "f": f, "topic": "t", "value": str(t_s), **fields}
    step["implied"] = invoked_s is None
    return [step | {"type": "invoke", "t_us": (invoked_s or 0) * S}, step | {"type": outcome, "t_us": t_s * S}]


def run(events, *sends, leader=1, **arguments):
    started = at(0, "workload.started", workload="own", name="command", arguments=arguments)
    tree = TREE | {"t_us": 40 * S, "partitions": [LED | {"partition": 1}, LED | {"leader": leader}]}
    in_order = sorted([started, *events, tree, at(41, "run.ended")], key=lambda event: event["t_us"])
    numbered = [event | {"seq": seq} for seq, event in enumerate(in_order)]
    return build_history(numbered, operations=[step for steps in sends for step in steps])


def test_a_crash_shows_the_fault_the_status_and_the_output():
    verdict = STAY_UP.check(run([*FAULT, CRASH], send(1)))

    assert verdict.verdict == VIOLATED
    assert "exited with status 1 at 3.000 s, during fault f" in verdict.seen
    assert verdict.seen.endswith("Traceback | Boom")
    assert "respawn = true" in STAY_UP.expected


@pytest.mark.parametrize(
    ("history", "verdict"),
    [
        (run(FAULT, send(1)), HELD),
        (run([], send(1)), IDLE),
        (run([exited(1), *FAULT], send(1)), IDLE),
        (replace(run(FAULT, send(1)), schema=20), IDLE),
        (run([*FAULT, CRASH], ready="log:up"), VIOLATED),
        (run([*FAULT, CRASH, REFUSAL], send(1)), VIOLATED),
        (run([*FAULT, CRASH, REFUSAL], ready="log:up"), UNKNOWN),
        (run([CRASH], send(1)), VIOLATED),
    ],
    ids=[
        "survives",
        "no fault",
        "exits before the fault",
        "earlier run",
        "ready",
        "works despite a refusal",
        "needs Kafka",
        "before any fault",
    ],
)
def test_a_client_stays_up(history, verdict):
    assert STAY_UP.check(history).verdict == verdict


@pytest.mark.parametrize(
    ("sends", "verdict"),
    [
        ([send(1), send(10)], HELD),
        ([send(1), send(10, "fail"), send(38, invoked_s=37)], HELD),
        ([send(1, f="client-expect"), send(10, f="client-expect")], HELD),
        ([send(1), send(10, "fail")], VIOLATED),
        ([send(1), send(10, "info", invoked_s=5)], VIOLATED),
        ([send(1, "fail"), send(10, "fail"), send(11, f="client-expect")], VIOLATED),
        ([send(10, "fail"), send(40)], VIOLATED),
        ([send(1), send(8)], UNKNOWN),
        ([send(1), send(10, invoked_s=3)], UNKNOWN),
        ([send(1), send(10, "fail", invoked_s=3)], UNKNOWN),
        ([send(1), send(10, "info", error="WORKLOAD_STOPPED")], UNKNOWN),
        ([send(1, f="connect")], IDLE),
        ([send(1, "info"), send(10, "info")], UNKNOWN),
    ],
    ids=[
        "acknowledged",
        "long back-off",
        "only declares messages",
        "fails",
        "times out",
        "declares messages and fails",
        "acknowledged only at the stop",
        "silent",
        "an old send succeeds",
        "an old send fails",
        "stopped",
        "no producer",
        "acks=0",
    ],
)
def test_a_running_producer_needs_one_more_acknowledgement(sends, verdict):
    assert RECOVER.check(run([*FAULT, waited()], *sends)).verdict == verdict


def test_a_silent_producer_is_told_how_to_pass():
    assert "an idle service passes if" in RECOVER.check(run([*FAULT, waited()], send(1))).seen


def test_one_copy_does_not_stand_for_another():
    sends = [send(10), send(11, "fail", process=1, error="FATAL")]

    verdict = RECOVER.check(run([*FAULT, waited(0), waited(1)], *sends, processes=2))

    assert verdict.verdict == VIOLATED
    assert verdict.witness["copy"] == 1
    assert verdict.seen.endswith("the last error: FATAL")


def test_a_partition_without_a_leader_is_not_the_producers_fault():
    assert RECOVER.check(run([*FAULT, waited()], send(10, "fail"), leader=-1)).verdict == UNKNOWN


@pytest.mark.parametrize(
    ("events", "last_s", "arguments", "verdict"),
    [
        ([*FAULT, exited(6)], 5, {}, HELD),
        ([*FAULT, exited(6)], 1, {}, UNKNOWN),
        ([*FAULT, exited(6)], 1, {"expect": [{"topic": "t"}]}, IDLE),
        ([*FAULT, exited(1.5)], 1, {}, UNKNOWN),
        ([*FAULT, *fault(7, 8, name="g"), exited(6)], 5, {}, HELD),
        ([*FAULT, *fault(7, 8, name="g"), exited(9)], 5, {}, UNKNOWN),
        ([*fault(2, 8, Exit()), exits(5), exited(6)], 4, {}, UNKNOWN),
    ],
    ids=[
        "finishes",
        "gives up",
        "has expect",
        "before the fault",
        "before the second fault",
        "gives up at the second fault",
        "acknowledged by a broker that shuts down",
    ],
)
def test_a_producer_that_exits_needs_an_acknowledgement_since_each_fault(events, last_s, arguments, verdict):
    assert RECOVER.check(run(events, send(0.5), send(last_s), **arguments)).verdict == verdict


@pytest.mark.parametrize(
    "arguments",
    [{"consumes": ["in"]}, {"expect": [{"topic": "t", "source": "in"}]}, {"expect": [{"topic": "t", "messages": [1]}]}],
)
def test_a_client_with_input_is_exempt(arguments):
    assert RECOVER.check(run([*FAULT, exited(6)], send(1), **arguments)).verdict == IDLE


@pytest.mark.parametrize(
    ("sends", "arguments", "verdict"),
    [
        ([send(1), send(5, "fail")], {}, UNKNOWN),
        ([send(1), send(5, "fail"), send(6)], {}, IDLE),
        ([send(1), send(3, "fail")], {}, IDLE),
        ([send(1), send(5, "info", invoked_s=3)], {}, IDLE),
        ([send(1), send(5, "fail")], {"expect": [{"topic": "t", "source": "in"}]}, IDLE),
    ],
    ids=["never works again", "recovers", "fails during the fault", "sent during the fault", "has expect"],
)
def test_input_alone_does_not_excuse_sends_that_still_fail(sends, arguments, verdict):
    assert RECOVER.check(run(FAULT, *sends, consumes=["in"], **arguments)).verdict == verdict


def sends_at(times_s, outcome="ok", **fields):
    return [send(t_s, outcome, **fields) for t_s in times_s]


def in_order(*sends):
    return sorted(sends, key=lambda steps: steps[-1]["t_us"])


WORKING = sends_at([1, 10, 20, 30, 38], partition=1)
STUCK = sends_at([5, 15, 25, 37], "fail", partition=0)


@pytest.mark.parametrize(
    ("others", "leader", "verdict"),
    [
        (STUCK, 1, VIOLATED),
        (sends_at([30, 33, 37], "fail", partition=0), 1, VIOLATED),
        (sends_at([36, 37], "fail", partition=0), 1, UNKNOWN),
        (sends_at([5, 15, 25, 37], "fail", topic="t2"), 1, HELD),
        (STUCK, -1, HELD),
        ([*STUCK, send(38.5, partition=0)], 1, HELD),
        (sends_at([5, 6], "fail", partition=0), 1, HELD),
        (sends_at([37], "fail", partition=0), 1, HELD),
        (sends_at([5, 15, 25, 37], "fail", partition=0, invoked_s=3), 1, HELD),
        ([send(2, partition=0)], 1, HELD),
        (sends_at([5, 15, 25, 37], "fail"), 1, UNKNOWN),
        ([*STUCK, *sends_at([16, 38.5])], 1, UNKNOWN),
        (sends_at([5, 15], "fail"), 1, HELD),
    ],
    ids=[
        "stuck",
        "stuck after a long back-off",
        "has only begun to fail",
        "the topic does not exist",
        "no leader",
        "recovers late",
        "never tried again",
        "one failure",
        "old sends time out",
        "sticky",
        "failures without a partition",
        "acknowledgements without a partition",
        "such failures end",
    ],
)
def test_a_producer_must_work_in_each_partition_that_it_tries(others, leader, verdict):
    history = run([*FAULT, waited()], *in_order(*WORKING, *others), leader=leader)
    assert RECOVER.check(history).verdict == verdict


def test_a_message_names_the_program_its_last_acknowledgement_the_faults_and_the_log():
    history = run([*FAULT, waited()], *in_order(send(1.5, partition=0), *WORKING, *STUCK), command="shop --fast")

    seen = RECOVER.check(history).seen

    assert seen.startswith("4 sends of copy 0 of the producer own (`shop --fast`) failed in t-0 from 5.000 s")
    assert "its last acknowledgement there was at 1.500 s; faults since: fault f" in seen
    assert seen.endswith("see logs/own-0*.log")


@pytest.mark.parametrize(
    "history",
    [
        run([*FAULT, waited()], *in_order(*WORKING, *STUCK)),
        run([*FAULT, waited()], send(10)),
        run([exited(1.5), *FAULT], send(1)),
    ],
    ids=["one partition", "late start", "early exit"],
)
def test_an_earlier_run_keeps_its_verdict(history):
    assert RECOVER.check(history).verdict in (VIOLATED, UNKNOWN)
    assert RECOVER.check(replace(history, schema=22)).verdict in (HELD, IDLE)


def test_a_producer_that_starts_after_the_faults_is_told_to_set_ready():
    assert "met no fault; set its `ready`" in RECOVER.check(run([*FAULT, waited()], send(10))).seen


def test_a_copy_on_standby_need_not_meet_a_fault():
    sends = [send(1), send(10), send(11, process=1)]
    assert RECOVER.check(run([*FAULT, waited(0), waited(1)], *sends, processes=2)).verdict == HELD


def test_a_job_may_exit_early_if_it_feeds_a_consumer():
    consumer = at(0, "workload.started", workload="billing", name="command", arguments={"consumes": ["t"]})
    assert RECOVER.check(run([consumer, exited(1.5), *FAULT], send(1))).verdict == IDLE


@pytest.mark.parametrize(("overlap", "verdict"), [([], VIOLATED), (fault(5, 37, name="h"), HELD)])
def test_a_restart_does_not_hide_a_stuck_producer(overlap, verdict):
    before = at(35, "workload.awaited", workload="own", copy=0, healed_us=4 * S, since_us=4 * S)
    after = at(40, "workload.awaited", workload="own", copy=0, healed_us=37 * S, since_us=38 * S)
    events = [*FAULT, *overlap, before, *fault(36, 37, name="restart"), after]

    assert RECOVER.check(run(events, send(1), send(10, "fail"), send(39))).verdict == verdict


def produced(t_s, sent, acknowledged, acks=-1):
    counts = {"sent": dict.fromkeys(sent, 2), "acknowledged": dict.fromkeys(acknowledged, 2)}
    return at(t_s, "traffic.produced", client_id="shop", acks=acks, **counts)


BOTH = ["t-0", "t-1"]


@pytest.mark.parametrize(
    ("later", "verdict", "seen"),
    [
        ([produced(10, BOTH, BOTH)], HELD, ""),
        ([produced(10, BOTH, [], acks=0)], HELD, ""),
        ([produced(10, BOTH, BOTH), produced(11, ["out-0"], []), produced(38, ["out-0"], [])], HELD, ""),
        (
            [produced(10, BOTH, ["t-1"]), produced(38, BOTH, ["t-1"])],
            VIOLATED,
            "4 sends of the client that writes to t",
        ),
        ([produced(10, BOTH, [])], VIOLATED, "presumably own (`shop`)"),
        ([], UNKNOWN, "an idle service passes if"),
    ],
    ids=["works", "acks=0", "another's topic", "one partition", "all partitions", "idle"],
)
def test_the_relay_shows_the_work_of_a_silent_producer(later, verdict, seen):
    wait = at(39, "traffic.awaited", workloads=["own"], written=["t"], healed_us=4 * S, since_us=9 * S)

    result = RECOVER.check(run([produced(1, BOTH, BOTH), *FAULT, *later, wait], command="shop"))

    assert result.verdict == verdict
    assert seen in result.seen
