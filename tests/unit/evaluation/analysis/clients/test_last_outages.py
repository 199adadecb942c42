"""The outage in which a producer ends. It is stopped at 60 s, and gets 10 s to recover."""

from kcontroller_chaos.analysis.clients.records.stuck import producer_outages
from kcontroller_chaos.history.operations import STOPPED
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.events import S
from tests.tools.histories.service_events import history
from tests.tools.named_rows import table

STOP = engine("workload.stopping", t_us=60 * S, workload="command-0", copies=1, exited_copies=[])


def send(from_s, to_s, outcome, value="a", **fields):
    return from_s, to_s, outcome, {"f": "client-produce", "topic": "t", "value": value, "process": 0, **fields}


def stall(seconds):
    return engine("host.stalled", part="engine", since_us=45 * S, until_us=(45 + seconds) * S)


FAILURE = send(40, 41, "fail")
STUCK = {
    "never succeeded": ([FAILURE], [], ["copy 0"]),
    "only 10 s left": ([send(50, 51, "fail")], [], []),
    "the host stalled for the rest": ([FAILURE], [stall(10)], []),
    "shorter stall": ([FAILURE], [stall(9)], ["copy 0"]),
    "success at the time of the failure": ([FAILURE, send(40, 41, "ok", "b")], [], []),
    "hung beside a success": ([send(40, 60, "info", error=STOPPED), send(40, 41, "ok", "b")], [], ["copy 0"]),
    "its stop is not recorded": ([send(40, 41, "fail", workload="other")], [], []),
    "another thread delivered it": ([FAILURE, send(1, 41, "ok", process=1)], [], []),
    "a tombstone is no delivery": (
        [send(40, 41, "fail", None), send(1, 59, "ok", None, process=1)],
        [],
        ["`process` 0"],
    ),
    "a new thread replaces it": ([FAILURE, send(42, 59, "ok", "b", process=1)], [], []),
    "that thread began too early": ([FAILURE, send(41, 59, "ok", "b", process=1)], [], ["`process` 0"]),
    "another thread fails late": (
        [FAILURE, send(1, 58, "ok", "b", process=1), send(58, 59, "fail", "c", process=1)],
        [],
        ["`process` 0"],
    ),
}


@table("sends,events,names", STUCK)
def test_who_did_not_recover(sends, events, names):
    doubts = [outage.doubt for outage in producer_outages(history(sends, STOP, *events)) if outage.doubt]
    assert len(doubts) == len(names)
    for doubt, name in zip(doubts, names, strict=True):
        assert doubt.startswith(name)
