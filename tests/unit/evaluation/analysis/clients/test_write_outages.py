"""How long the clients of a service waited for an acknowledgement (docs/4-internals/figures.md)."""

from kcontroller_chaos.analysis.clients.programs.write_availability import write_availability
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.events import S
from tests.tools.histories.service_events import applied_partition, history, write
from tests.tools.named_rows import table


def attempt(at_s, node=0, outcome="ok"):
    return write(at_s, node, outcome, took_s=0)


def failover(refusing):
    """The nodes 3 and 0 acknowledge before the refusal, and the nodes 1 and 4 after it."""
    return [attempt(1, 3), attempt(2, 0), attempt(4, refusing, "fail"), attempt(7, 1), attempt(8, 4)]


OUTAGES = {
    "half a second is no outage": ([write(1, 0, took_s=0.5)], 0, 0),
    "slow first write": ([write(0, 0, took_s=2)], 2, 0),
    "overlapping waits count once": ([write(1, 0, took_s=4), attempt(3)], 4, 0),
    "former leader refuses": (failover(0), 3, 1),
    "next leader refuses": (failover(1), 3, 1),
    "unknown node refuses": (failover(None), 3, 1),
    "an earlier leader refuses": (failover(3), 0, 0),
    "a later leader refuses": (failover(4), 0, 0),
    "unknown node acknowledges": ([attempt(1, 2, "fail"), attempt(3, None)], 2, 1),
    "replica refuses before the first write": ([attempt(1, 2, "fail"), attempt(3)], 0, 0),
    "no acknowledgement": ([attempt(1, 0, "fail"), attempt(4, 1, "info")], 3, 2),
}


@table("writes,unavailable_s,errors", OUTAGES)
def test_outage(writes, unavailable_s, errors):
    result = write_availability(history(writes))
    assert result.unavailable_s == unavailable_s
    assert sum(span["errors"] for span in result.clients) == errors


def test_latency_is_that_of_the_write():
    assert write_availability(history([write(1, 0, took_s=0.25)])).clients[-1]["max_ms"] == 250


def test_run_without_writes_has_no_figure():
    assert write_availability(history([])) is None


SILENCES = {
    "contains the fault": ([4, 8], (6, 7), [0], "after 5.000 s until 8.000 s"),
    "lasts only 2 s": ([4, 7], (5.5, 6), [0], ""),
    "begins with the fault": ([4, 8], (5, 7), [0], ""),
    "ends with the fault": ([4, 8], (6, 8), [0], ""),
    "covers 2 s of it": ([4], (3, 7), [0], ""),
    "covers more": ([4], (3, 7.1), [0], "after 5.000 s"),
    "twice the usual silence": ([1, 4], (3, 9), [0], ""),
    "more than that": ([1, 4], (3, 9.1), [0], "after 5.000 s"),
    "short fault while the client starts": ([9], (3, 4), [0], ""),
    "long fault while it starts": ([9], (3, 8), [0, 7], "until 9.000 s"),
    "mostly before its start": ([9], (3, 8), [7], ""),
}


@table("writes_s,fault_s,starts_s,silence", SILENCES)
def test_silence_that_can_hide_an_outage(writes_s, fault_s, starts_s, silence):
    writes = [write(at_s, 0, took_s=1) for at_s in writes_s]
    started = engine("workload.started", workload="command-0", name="command", arguments={})
    starts = [started | {"t_us": at_s * S} for at_s in starts_s]
    unobserved = write_availability(history(writes, *starts, *applied_partition(*fault_s, 0))).unobserved
    if silence:
        assert unobserved.startswith(f"no client tried to write {silence}, so none observed")
    else:
        assert not unobserved
