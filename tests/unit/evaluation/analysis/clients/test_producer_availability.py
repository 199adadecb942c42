"""How long producers were not served, and their timeline (docs/4-internals/figures.md)."""

from kcontroller_chaos.analysis.clients.records.availability import Availability, client_spans
from kcontroller_chaos.analysis.clients.records.stuck import LastOutage
from kcontroller_chaos.history.read import History
from tests.tools.histories.events import S
from tests.tools.named_rows import table


def send(from_s, to_s, outcome="ok", process=0):
    step = {"workload": "w", "process": process, "topic": "t", "partition": 0}
    return step | {"type": "invoke", "t_us": round(from_s * S)}, step | {"type": outcome, "t_us": round(to_s * S)}


def availability(*sends):
    result = Availability()
    for invoke, completion in sends:
        result.add(invoke, invoke["t_us"])
        result.add(completion, invoke["t_us"])
    return result


OUTAGES = {
    "nothing completed": ([send(1, 1, "invoke")], [], None),
    "half a second is no outage": ([send(1, 1.5)], [], 0),
    "slow acknowledgement": ([send(1, 1.6)], [], 0.6),
    "from an error to the next success": ([send(1, 1.1, "fail"), send(1.2, 1.3)], [], 0.3),
    "only errors": ([send(1, 1.1, "info")], [], 0.1),
    "idle producer": ([send(1, 1.1), send(9, 9.1)], [], 0),
    "short wait at the end": ([send(1, 1.1), send(2, 2.1, "invoke")], [], 0),
    "overlaps count once": ([send(2, 3), send(1, 5, process=1), send(4, 6)], [], 5),
    "stuck from the start": ([], [LastOutage((S, 21 * S), "stuck")], 20),
    "stopped before any result": ([], [LastOutage((S, 2 * S), "")], None),
    "stopped during a normal send": ([send(1, 1.1)], [LastOutage((2 * S, 2 * S + 1000), "")], 0),
}


@table("sends,last,unavailable_s", OUTAGES)
def test_unavailable_time(sends, last, unavailable_s):
    assert availability(*sends).unavailable_s(History(()), last) == unavailable_s


OBSERVERS = {
    "no producer": ([], 20, False),
    "sends before and after": ([send(1, 9), send(21, 22)], 20, True),
    "send ends at the start": ([send(1, 2), send(9, 10)], 20, False),
    "send begins at the end": ([send(20, 21, "fail")], 20, False),
    "send without a result": ([send(1, 2), send(15, 15, "invoke")], 20, True),
    "too short for an outage": ([send(1, 2)], 10.5, False),
}


@table("sends,to_s,missed", OBSERVERS)
def test_period_from_ten_seconds_is_missed_without_a_send(sends, to_s, missed):
    assert availability(*sends).missed(10 * S, to_s * S) is missed


def test_timeline_has_the_latencies_and_errors_of_each_period():
    sends = send(0.01, 0.02), send(0.02, 0.04), send(0.04, 0.09), send(0.09, 0.15, "fail")
    assert availability(*sends).spans(History(())) == [
        {"from_us": 0, "to_us": 100_000, "ok": 3, "errors": 0, "p50_ms": 20, "max_ms": 50},
        {"from_us": 100_000, "to_us": 200_000, "ok": 0, "errors": 1, "p50_ms": None, "max_ms": None},
    ]


@table("errors_us,periods", {"empty": ([], 0), "full": ([20 * S - 1], 200), "twice as wide": ([20 * S], 101)})
def test_timeline_has_at_most_200_periods(errors_us, periods):
    assert len(client_spans([], errors_us)) == periods
