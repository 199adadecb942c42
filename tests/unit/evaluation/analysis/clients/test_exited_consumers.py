"""A consumer that exits by itself. The fault lasts from 10 to 20 s, and the producer sends a record at 5 s."""

import pytest

from kcontroller_chaos.evaluation.parts import operations_part
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.record_expectations import stored_logs
from tests.tools.histories.record_topics import logs
from tests.tools.named_rows import table


def verdict(exit_s=15, producer_exit_s=None, sends_s=(5,), target="node:0", more=(), **keys):
    events = [
        engine("workload.started", t_us=0, workload="sink", name="command", arguments={"consumes": ["t"], **keys}),
        engine("workload.started", t_us=0, workload="source", name="command", arguments={}),
        engine("workload.exited", t_us=exit_s * 10**6, workload="sink", copy=0),
        engine("workload.stopping", t_us=29 * 10**6, workload="sink", copies=1, exited_copies=[0]),
        engine("traffic.fetch-began", t_us=0, client_id="sink", offsets={"t-0": 0}),
    ]
    if producer_exit_s:
        events.append(engine("workload.exited", t_us=producer_exit_s * 10**6, workload="source", copy=0))
    for step, at_s in {"asked": 10, "applied": 10, "healed": 20}.items():
        events.append(engine(f"fault.{step}", t_us=at_s * 10**6, fault="f", fault_kind="kill", target=target))
    steps = []
    for at_s in sends_s:
        send = {"id": at_s, "workload": "source", "f": "client-produce", "topic": "t", "t_us": at_s * 10**6}
        send |= {"process": 0, "value": str(at_s)}
        steps += [send | {"type": "invoke"}, send | {"type": "ok"}]
    return operations_part(build_history(events, operations=[*steps, *more]), (), None, ())["verdict"]


@pytest.mark.parametrize(
    ("unknown", "held"),
    [
        ({"exit_s": 11}, {"exit_s": 9}),
        ({"exit_s": 19}, {"exit_s": 21}),
        ({"producer_exit_s": 19}, {"producer_exit_s": 16}),
        ({"processes": 2}, {"processes": 2, "sends_s": (5, 25)}),
        ({"target": "workload:sink"}, {"target": "workload:source"}),
        ({"consumes": ["t", "other"]}, {"consumes": ["other"]}),
        ({"consumes": [], "expect": [{"topic": "out", "source": "t"}]}, {"consumes": []}),
    ],
    ids=str,
)
def test_an_exit_during_a_fault_is_unknown_while_producers_run(unknown, held):
    assert verdict(**unknown) == "unknown"
    assert verdict(**held) == "held"


def consumed(value, at_s, process=0):
    step = {"id": 100 + value, "workload": "sink", "process": process, "f": "client-consume", "type": "ok"}
    return step | {"topic": "t", "value": str(value), "t_us": round(at_s * 10**6)}


def failed_send(at_s):
    step = {"id": 99, "workload": "built-in", "process": 0, "f": "produce", "type": "fail"}
    return step | {"topic": "t", "partition": 0, "value": "refused", "t_us": at_s * 10**6}


def relay(sent_s, output):
    reads = []
    for topic, records in (("t", "a"), ("out", output)):
        step = {"id": 98, "workload": "final", "process": 0, "f": "topic-read", "type": "ok", "t_us": 30 * 10**6}
        reads.append(step | {"topic": topic, "logs": stored_logs(logs(records))})
    return {"consumes": [], "expect": [{"topic": "out", "source": "t"}], "sends_s": [sent_s], "more": reads}


WORK = consumed(5, at_s=12)
FINISHED = {
    "work during the fault": ({"more": [consumed(5, at_s=10.05)]}, {"more": [consumed(5, at_s=10.2)]}),
    "earlier record": ({"sends_s": (4, 5), "more": [WORK]}, {"sends_s": (4, 5), "more": [consumed(4, at_s=6), WORK]}),
    "later record": ({"sends_s": (5, 25), "more": [WORK]}, {"more": [WORK]}),
    "failed send": ({"more": [WORK, failed_send(13)]}, {"more": [failed_send(11), WORK]}),
    "other copy": ({"processes": 2, "more": [consumed(5, at_s=12, process=1)]}, {"processes": 2, "more": [WORK]}),
    "input of a relay": (relay(9, "a"), relay(12, "a")),
    "output of a relay": (relay(12, ""), relay(12, "a")),
}


@table("unknown,held", FINISHED)
def test_a_consumer_may_exit_once_it_has_processed_everything_and_worked_during_the_fault(unknown, held):
    assert verdict(**unknown) == "unknown"
    assert verdict(**held) == "held"
