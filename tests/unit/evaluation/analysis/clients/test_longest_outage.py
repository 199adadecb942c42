"""`longest_outage_s` and its limit, on handwritten operations (docs/4-internals/figures.md)."""

from unittest.mock import patch

import pytest

from kcontroller_chaos.analysis.clients.records import gaps
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.operations import STOPPED
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_invariants import create, delete, timing
from tests.tools.histories.events import HELD, UNKNOWN, VIOLATED, S, at, fault, stall
from tests.tools.named_rows import table


def send(from_s, to_s, outcome="ok", **fields):
    return from_s, to_s, outcome, fields


def served(from_s, to_s, **fields):
    """Four quick acknowledgements in each second."""
    return [send(quarter / 4, quarter / 4 + 0.01, **fields) for quarter in range(4 * from_s, 4 * to_s)]


def evaluate(sends, events=(), *, limit_s=2, ended=True):
    """The sends are those of a command. The first two seconds of partition 0 go well."""
    started = at(0, "workload.started", workload="own", name="command", arguments={"processes": 1})
    events = [at(0, "run.started"), started, *events]
    if ended:
        events.append(at(70, "run.ended"))
    steps = []
    for number, (from_s, to_s, outcome, fields) in enumerate([*served(0, 2), *sends]):
        step = {"id": number, "workload": "own", "process": 0, "f": "client-produce", "value": str(number)}
        step |= {"topic": "t", "partition": 0, **fields}
        steps.append(step | {"type": "invoke", "t_us": round(from_s * S), "error": None})
        steps.append(step | {"type": outcome, "t_us": round(to_s * S)})
    numbered = [event | {"seq": seq} for seq, event in enumerate(events)]
    history = build_history(numbered, operations=sorted(steps, key=lambda step: step["t_us"]))
    return evaluate_history(history, None, (), run={"thresholds": {"max_longest_outage_s": limit_s}})


def created(t_s, topic="t"):
    return create(t_s, f"/brokers/topics/{topic}", {"version": 1, "partitions": {"0": [1]}})


def deleted(t_s, topic="t"):
    marker = f"/admin/delete_topics/{topic}"
    return [create(t_s, marker), delete(t_s + 0.1, f"/brokers/topics/{topic}"), delete(t_s + 0.2, marker)]


def creation_request(t_s, topic):
    return at(t_s, "admin.invoke", op="admin-0", action="create_topic", topic=topic)


MARKER = "/admin/delete_topics/t"
NO_DELETION = timing({"delete.topic.enable": False})
FAILING = [*served(2, 7, outcome="fail"), send(7, 7.1)]
LATE_TOPIC = [*served(2, 7), *served(0, 7, topic="u", outcome="fail"), send(7, 7.1, topic="u")]
WITH_ACKS_1 = served(2, 7, process=1, acks=1)
PAUSED_PRODUCER = fault(2.1, 6.9, node=None, target="workload:own")
CASES = {
    "no outage": (served(2, 9), fault(3, 8), 0, HELD),
    "the gap equals the limit": ([send(2, 3.76)], [], 1.76, HELD),
    "only the gap exceeds the limit": ([send(2, 4)], [], 2, UNKNOWN),
    "the wait exceeds the limit": ([send(2, 4.01)], [], 2.01, VIOLATED),
    "outages that touch stay apart": ([send(2, 3.5), send(3.5, 5), send(5, 6.5)], [], 1.5, HELD),
    "another producer is served": ([send(2, 7, process=1), *served(2, 7)], [], 0, HELD),
    "another partition is served": ([send(2, 7), *served(0, 7, partition=1)], [], 5, VIOLATED),
    "producers take turns": ([send(2, 3.5, "info"), send(3.5, 5, process=1)], [], 3, VIOLATED),
    "pipelined send": ([send(2, 2.2), send(2.1, 7.2)], [], 5, VIOLATED),
    "a send outlasts a later error": ([send(2, 2.3), send(2.1, 7.3), send(2.2, 2.4, "fail")], [], 5, VIOLATED),
    "an overtaken send": ([send(2, 7), send(2.1, 2.2)], [], 0, UNKNOWN),
    "quick errors": ([*served(2, 7, outcome="fail"), send(7, 7.1)], [], 5.1, VIOLATED),
    "never served again": ([send(2, 4, "info"), send(4, 7, "info", error=STOPPED)], [], 5, VIOLATED),
    "a short outage without an end": ([send(2, 3, "info")], [], 1, UNKNOWN),
    "idle around an instant fault": (served(9, 10), fault(3, 3.01), None, UNKNOWN),
    "sending around an instant fault": (served(2, 5), fault(3.1, 3.11), 0, HELD),
    "idle for most of its outage": ([send(2, 2.1, "info"), send(12, 12.1)], fault(2, 9), None, UNKNOWN),
    "stopped during a normal send": ([send(2, 2.1, "info", error=STOPPED)], [], 0, HELD),
    "abandoned send": ([send(2, 6, "info", error=STOPPED), send(3, 3.1), send(4, 4.1)], [], 0, HELD),
    "idle before a quick acknowledgement": ([send(2, 3, "info"), send(4.5, 4.6)], [], 2.6, UNKNOWN),
    "idle before a slow acknowledgement": ([send(2, 2.1, "info"), send(3.6, 4.6)], [], 2.6, VIOLATED),
    "rare errors": ([send(2, 2.1, "info"), send(7, 7.1, "info"), send(7.2, 7.3)], [], 5.3, UNKNOWN),
    "idle during a fault": (served(9, 10), fault(3, 8), None, UNKNOWN),
    "idle for longer than its outage": ([send(2, 3), *served(9, 10)], fault(2, 8), None, UNKNOWN),
    "finished before a fault": ([], fault(3, 8), None, UNKNOWN),
    "partitions are not reported": (served(0, 2, topic="u", partition=None), [], None, UNKNOWN),
    "a stall explains the excess": ([send(2, 7)], [stall(3, 6.5)], 5, UNKNOWN),
    "a stall is too short": ([send(2, 7)], [stall(3, 5)], 5, VIOLATED),
    "a stall at another time": ([send(2, 7)], [stall(10, 20)], 5, VIOLATED),
    "the producer is paused": ([send(2, 7)], PAUSED_PRODUCER, 0, UNKNOWN),
    "a wait outlasts the producer's pause": ([send(2, 9.9)], PAUSED_PRODUCER, 3, VIOLATED),
    "only acks=1 is served": ([send(2, 7), *WITH_ACKS_1], [], 0, UNKNOWN),
    "one sender mixes acks": ([send(2, 7), *served(2, 7, acks=1)], [], 0, UNKNOWN),
    "acks=all waits within the limit": ([send(2, 3.5), *served(4, 7), *WITH_ACKS_1], [], 0, HELD),
    "acks=all is sent too rarely": ([send(7, 7.1), *WITH_ACKS_1], [], 0, UNKNOWN),
    "acks=all is never served again": ([*served(2, 6), send(6, 6.6, "info"), *WITH_ACKS_1], [], 0, UNKNOWN),
    "acks=1 is sent rarely": ([*served(2, 7), send(6, 6.01, acks=1)], [], 0, HELD),
    "errors omit acks=1": (
        [send(0, 1, "fail", topic="u"), *served(1, 7, topic="u", acks=1), *served(2, 7)],
        [],
        1.01,
        HELD,
    ),
    "the topic is deleted": (served(2, 9, outcome="fail"), deleted(1.9), 0, HELD),
    "a send outlasts the topic": ([send(2, 9, "info")], deleted(2.1), 0, HELD),
    "another topic is deleted": (FAILING, deleted(1.9, "u"), 5.1, VIOLATED),
    "an outage precedes the deletion": ([send(2, 9, "info")], deleted(5), 3, VIOLATED),
    "the deletion cuts an outage short": ([send(2, 9, "info")], deleted(3), 1, UNKNOWN),
    "the topic returns": (FAILING, [*deleted(1.9), created(6)], 1.1, HELD),
    "an outage follows the topic's return": (FAILING, [*deleted(1.9), created(4)], 3.1, VIOLATED),
    "the deletion is withdrawn": (FAILING, [create(1.9, MARKER), delete(3, MARKER)], 4.1, VIOLATED),
    "deletion is disabled": (FAILING, [NO_DELETION, create(1.9, MARKER)], 5.1, VIOLATED),
    "the topic vanishes without a request": (FAILING, [delete(1.9, "/brokers/topics/t")], 5.1, VIOLATED),
    "deleted before the first send": ([], deleted(0), None, UNKNOWN),
    "the campaign creates the topic late": (LATE_TOPIC, [creation_request(6, "u"), created(6.5, "u")], 1.1, HELD),
    "the creation is slow": (LATE_TOPIC, [creation_request(3, "u"), created(6.5, "u")], 4.1, VIOLATED),
    "the requested topic existed": (LATE_TOPIC, [created(0, "u"), creation_request(6, "u")], 7.1, VIOLATED),
}


@table("sends,events,longest_s,verdict", CASES)
def test_figure_and_limit_of_two_seconds(sends, events, longest_s, verdict):
    verdicts = evaluate(sends, events)
    (limit,) = verdicts["invariants"]
    assert (verdicts["figures"]["longest_outage_s"], limit["verdict"]) == (longest_s, verdict)


def test_each_fault_gets_the_longest_outage_that_overlaps_it():
    faults = [
        *fault(0.5, 1.5, name="harmless"),
        *fault(1.9, 4, name="first"),
        *fault(6, 8, name="second"),
        *fault(20, 30, name="unobserved"),
    ]
    verdicts = evaluate([send(2, 3), send(3, 7), *served(7, 10), send(10, 11.5, "info")], faults)

    rows = {row["fault"]: (row["outage_us"], row["unfinished"]) for row in verdicts["outages"]["longest"]}
    assert rows == {
        "harmless": (0, False),
        "first": (4 * S, False),
        "second": (4 * S, False),
        "unobserved": (None, False),
        None: (1.5 * S, True),
    }
    (limit,) = verdicts["invariants"]
    assert limit["seen"].startswith("t-0 acknowledged no write for 4.000 s, during first (mine), second (mine);")


def test_a_fault_after_the_last_topic_is_not_measured():
    verdicts = evaluate(served(2, 9, outcome="fail"), [*deleted(1.9), *fault(3, 8)])
    assert [row["outage_us"] for row in verdicts["outages"]["longest"]] == [None]


def test_the_limit_does_not_hold_in_an_unfinished_run():
    (limit,) = evaluate([], ended=False)["invariants"]
    assert (limit["verdict"], limit["seen"]) == (UNKNOWN, "the run did not finish")


@pytest.mark.parametrize("threads", [1, 200])
def test_a_backlog_is_not_read_again_for_each_gap(threads):
    outcomes = ["fail", "ok"] * 100
    burst = [
        send(2 + number / 1000, 7 + number / 1000, outcome, process=number % threads)
        for number, outcome in enumerate(outcomes)
    ]

    with patch.object(gaps, "without_downtime", wraps=gaps.without_downtime) as read_send:
        verdicts = evaluate(burst)

    assert verdicts["figures"]["longest_outage_s"] == 5.001
    assert len(burst) <= read_send.call_count <= 3 * len(burst)
