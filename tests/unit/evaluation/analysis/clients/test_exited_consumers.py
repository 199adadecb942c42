"""A consumer that exits by itself. The fault lasts from 10 to 20 s, and the producer sends a record at 5 s."""

from __future__ import annotations

import pytest

from kcontroller_chaos.evaluation.parts import operations_part
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import engine


def verdict(exit_s=15, producer_exit_s=None, sends_s=(5,), target="node:0", **keys):
    events = [
        engine("workload.started", t_us=0, workload="sink", name="command", arguments={"consumes": ["t"], **keys}),
        engine("workload.started", t_us=0, workload="source", name="command", arguments={}),
        engine("workload.exited", t_us=exit_s * 10**6, workload="sink", copy=0),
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
    return operations_part(build_history(events, operations=steps), (), None, ())["verdict"]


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
