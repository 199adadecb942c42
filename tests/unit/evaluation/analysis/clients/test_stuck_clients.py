"""Clients that do not recover, against the rules in docs/4-internals/figures.md. The clients are stopped at 60 s."""

import pytest

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.effects import Exit, LinkDelay, ZooKeeperLag, encode_effect
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.operations import STOPPED
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import engine

BOTH = pytest.mark.parametrize("f", ["client-produce", "write"])


def send(at_s, outcome="ok", *, until_s=None, **fields):
    return at_s, at_s + 0.1 if until_s is None else until_s, outcome, fields


def hung(at_s, **fields):
    return send(at_s, "info", until_s=60.1, error=STOPPED, **fields)


def each_second(from_s, to_s, outcome="ok", **fields):
    return [send(at_s, outcome, **fields) for at_s in range(from_s, to_s)]


def restart(from_s, healed_s, kind="kill", status=-9):
    """Returns the events of a fault that ends the client's process."""
    fields = {"fault": "restart", "fault_kind": kind, "target": "workload:own"}
    exited_us = from_s * 10**6
    return [
        engine("fault.asked", t_us=exited_us, **fields),
        engine("fault.applied", t_us=exited_us, **fields),
        engine("fault.observed", t_us=exited_us, evidence={"exited_us": exited_us, "statuses": [status]}, **fields),
        engine("fault.healed", t_us=healed_s * 10**6, **fields),
    ]


def judge(
    *sends, f="client-produce", copies=1, exited=(), fault=(), effect=None, stops=True, limit=100, target=None, also=()
):
    """Returns the verdict of the operations, the figure, and the verdict of its limit. The first 5 s go well."""
    events = [engine("run.started", t_us=0)]
    events.append(engine("workload.started", t_us=0, workload="own", name="command", arguments={"processes": copies}))
    fields = {"fault": "f", "fault_kind": "mine", "node": 1, "effects": [encode_effect(effect or Exit())]}
    if target:
        fields |= {"target": target, "node": None}
    for kind, at_s in zip(("asked", "applied", "healed"), (*fault[:1], *fault), strict=False):
        events.append(engine(f"fault.{kind}", t_us=at_s * 10**6, **fields))
    events += also
    if stops:
        stop = {"workload": "own", "copies": copies, "exited_copies": list(exited)}
        events.append(engine("workload.stopping", t_us=60 * 10**6, **stop))
    events.append(engine("run.ended", t_us=70 * 10**6))
    steps = []
    for number, (from_s, to_s, outcome, fields) in enumerate((*each_second(0, 5), *sends)):
        step = {"id": number, "workload": "own", "process": 0, "f": f, "topic": "t", "value": str(number)} | fields
        steps.append(step | {"type": "invoke", "t_us": round(from_s * 1e6), "error": None})
        steps.append(step | {"type": outcome, "t_us": round(to_s * 1e6)})
    history = build_history(events, operations=sorted(steps, key=lambda step: step["t_us"]))
    verdicts = evaluate_history(history, None, (), run={"thresholds": {"max_client_unavailable_s": limit}})
    (entry,) = verdicts["invariants"]
    return verdicts["parts"]["operations"]["verdict"], verdicts["figures"]["client_unavailable_s"], entry["verdict"]


@BOTH
@pytest.mark.parametrize("sends", [[send(5, "info")], [send(5, "fail")], [hung(5)], each_second(5, 60, "fail")])
def test_an_outage_without_a_later_write_lasts_until_the_stop(f, sends):
    assert judge(*sends, f=f) == ("unknown", pytest.approx(55, abs=0.2), "unknown")
    assert judge(*sends, f=f, limit=20)[2] == "violated"


@BOTH
@pytest.mark.parametrize("exited", [[], [0]])
def test_a_client_that_has_finished_has_no_outage(f, exited):
    assert judge(f=f, exited=exited) == ("held", 0, "held")
    assert judge(send(5, "info"), send(7), f=f, exited=exited) == ("held", pytest.approx(2.1), "held")


@BOTH
def test_a_client_that_exits_after_an_error_is_unknown_and_its_outage_ends(f):
    assert judge(send(5, "info", until_s=8), f=f, exited=[0], limit=20) == ("unknown", 3, "unknown")


@pytest.mark.parametrize(("exited", "verdict"), [([0], "unknown"), ([], "held")])
def test_a_producer_that_exits_after_an_error_needs_no_time_to_recover(exited, verdict):
    assert judge(send(58, "fail"), exited=exited)[0] == verdict


@BOTH
@pytest.mark.parametrize(("at_s", "verdict"), [(47, "unknown"), (49, "held"), (59, "held")])
def test_a_client_gets_time_to_recover(f, at_s, verdict):
    assert judge(send(at_s, "info"), f=f)[0] == judge(hung(at_s), f=f)[0] == verdict


@pytest.mark.parametrize(("healed_s", "verdict"), [(47, "unknown"), (49, "held")])
def test_a_fault_excuses_failed_attempts_but_not_silence(healed_s, verdict):
    assert judge(*each_second(5, 60, "fail"), fault=(5, healed_s))[0] == verdict
    assert judge(hung(5), fault=(5, healed_s))[0] == verdict
    assert judge(send(5, "fail"), fault=(5, healed_s))[0] == "unknown"


@pytest.mark.parametrize(
    ("effect", "verdict"),
    [
        (LinkDelay(link="zookeeper", delay_ms=12), "unknown"),
        (LinkDelay(link="zookeeper", delay_ms=13), "held"),
        (LinkDelay(link="zookeeper", rate_kb_s=1000), "held"),
        (LinkDelay(link="data", delay_ms=1), "held"),
        (ZooKeeperLag(delay_ms=1), "held"),
    ],
)
def test_slight_latency_to_zookeeper_excuses_errors_but_not_a_long_hang(effect, verdict):
    assert judge(hung(5), fault=(5, 55), effect=effect)[0] == verdict
    assert judge(hung(47.8), fault=(5, 55), effect=effect)[0] == "held"
    assert judge(*each_second(5, 60, "fail"), fault=(5, 55), effect=effect)[0] == "held"


def test_a_slow_producer_gets_more_time():
    assert judge(*(send(at_s) for at_s in range(10, 41, 5)), send(45, "fail"))[0] == "held"


def test_a_producer_without_invokes_has_an_outage_from_its_error():
    assert judge(send(0, "info", until_s=8, implied=True), limit=20) == ("unknown", 52, "violated")
    assert judge(send(0, "info", until_s=8, implied=True), send(0, until_s=9, implied=True))[0] == "held"


@pytest.mark.parametrize("copies", [1, 2])
@pytest.mark.parametrize("last", [send(5, "info"), hung(5)])
def test_one_thread_or_copy_that_hangs_is_enough(copies, last):
    assert judge(last, *each_second(0, 60, process=1), copies=copies)[0] == "unknown"


def test_another_thread_may_take_over():
    others = each_second(0, 60, process=1)
    assert judge(send(5, "info", value="x"), send(6, value="x", process=1), *others)[0] == "held"
    assert judge(send(5, "info"), *each_second(6, 60, process=1))[0] == "held"
    assert judge(*(send(at_s, "info", process=at_s) for at_s in range(5, 60)))[0] == "unknown"


def test_an_invoke_is_not_hung_if_its_message_or_a_later_one_was_delivered():
    assert judge(send(5, value="x"), hung(5.05, value="x")) == ("held", 0, "held")
    assert judge(hung(5), send(6))[0] == "held"


def test_sending_a_message_again_is_no_outage():
    assert judge(send(5, value="x"), send(50, value="x"), send(51, value=None), send(55, value=None))[1] == 0


def test_a_replica_may_refuse_writes_for_ever():
    assert judge(send(5, node=0), *each_second(6, 60, "fail", node=1), f="write") == ("held", 0, "held")


@BOTH
def test_a_run_that_did_not_record_the_stop_keeps_its_verdict(f):
    assert judge(send(5, "info", until_s=8), f=f, stops=False) == ("held", 3, "held")


@BOTH
@pytest.mark.parametrize(
    ("target", "is_own"),
    [("workload:own", True), ("workload:own/0", True), ("workload:own/1", False), ("workload:other", False)],
)
def test_only_a_clients_own_downtime_is_deducted(f, target, is_own):
    fault = {"f": f, "copies": 2, "target": target, "fault": (7, 55)}
    killed = send(6.9, "info", until_s=7.1, error=STOPPED)
    assert judge(killed, **fault)[0] == judge(hung(6.9), **fault)[0] == ("held" if is_own else "unknown")
    assert judge(killed, send(55), **fault)[1] == pytest.approx(0 if is_own else 48.2)
    assert judge(send(5, until_s=58), **fault)[1] == pytest.approx(5 if is_own else 53)


@BOTH
def test_a_restarted_client_must_recover(f):
    killed = send(6.9, "info", until_s=7.1, error=STOPPED)
    assert judge(killed, f=f, target="workload:own", fault=(7, 9))[0] == "unknown"


@BOTH
def test_downtime_ends_at_the_first_send_and_not_at_the_healing(f):
    waits_for_node = judge(send(7, until_s=17), f=f, fault=(6, 16), also=restart(6, 17), limit=3)
    assert waits_for_node == ("held", 10, "violated")
    killed = send(5.9, "info", until_s=6.1, error=STOPPED)
    assert judge(killed, send(17), f=f, also=restart(6, 7), limit=3) == ("held", 0, "held")


@BOTH
@pytest.mark.parametrize(("fault", "verdict"), [((5, 16), "unknown"), ((8, 9), "unknown"), ((18, 22), "held")])
def test_a_node_fault_in_the_downtime_is_not_observed(f, fault, verdict):
    killed = send(5, "info", until_s=6.1, error=STOPPED)
    assert judge(killed, *each_second(17, 25), f=f, fault=fault, also=restart(6, 7))[2] == verdict


@BOTH
def test_a_client_that_is_silent_after_its_restart_is_unknown_if_it_had_time(f):
    assert judge(f=f, also=restart(6, 7)) == ("unknown", 0, "unknown")
    assert judge(f=f, also=restart(6, 58))[0] == "held"
    assert judge(f=f, also=restart(6, 7), fault=(8, 58))[0] == "held"
    assert judge(f=f, also=restart(6, 7), exited=[0])[0] == "held"


@pytest.mark.parametrize(
    ("kind", "status", "count"), [("graceful_stop", -9, 1), ("graceful_stop", -15, 0), ("kill", -9, 0)]
)
def test_a_stop_that_became_a_kill_gets_a_note(kind, status, count):
    notes = analyse(build_history(restart(6, 7, kind, status))).notes
    assert sum("SIGKILL" in note for note in notes) == count
