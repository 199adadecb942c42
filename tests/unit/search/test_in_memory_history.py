"""A run that is not stored takes shortcuts to its history. They must give what the files would."""

import json
from typing import Any

import pytest

from kcontroller_chaos.backends import sim
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.transactions import ZOOKEEPER, ZkTxn
from kcontroller_chaos.search import InProcessExecutor, RunSpec, run
from pytest_kcontroller.model.history import encoded, line_of

CAMPAIGN = """
[campaign]
name = "shortcuts"
duration_s = 5

[[topics]]
name = "orders"
partitions = 2
replication_factor = 3

[[faults]]
kind = "kill"
target = "controller"
at_s = 0.5
duration_s = 2
"""


@pytest.fixture(scope="module")
def recorded() -> list[Event]:
    """The events of one run, as the simulation recorded them."""
    events: list[Event] = []
    simulate_within = sim.simulate_within

    def spy(limit_s: float, simulation: sim.Simulation) -> Any:
        stats, history = simulate_within(limit_s, simulation)
        events.extend(history)
        return stats, history

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sim, "simulate_within", spy)
        [summary] = run(RunSpec(campaign=CAMPAIGN, backend="sim", keep=False), executor=InProcessExecutor())
    assert summary.verdict == "held"
    return events


def test_interrupt_also_stops_the_thread_of_the_simulation(monkeypatch):
    calls = []
    threaded_call = sim.ThreadedCall

    def spy(work):
        calls.append(threaded_call(work))
        return calls[-1]

    def interrupt(limit_s):
        raise KeyboardInterrupt

    monkeypatch.setattr(sim, "ThreadedCall", spy)
    monkeypatch.setattr(sim, "wait_slices", interrupt)
    with pytest.raises(KeyboardInterrupt):
        run(RunSpec(campaign=CAMPAIGN, backend="sim", keep=False), executor=InProcessExecutor())
    assert calls[0].wait(0)


def test_events_equal_those_read_from_files(recorded: list[Event]) -> None:
    assert {event["kind"] for event in recorded} >= sim._ONLY_JSON_TYPES
    # Unlike `==`, `repr` tells an enum from its value.
    assert [repr(event) for event in sim.as_stored(recorded)] == [repr(json.loads(encoded(one))) for one in recorded]


def test_transaction_lines_have_the_declared_fields(recorded: list[Event]) -> None:
    lines = [event for event in recorded if event["kind"] == ZkTxn.kind]
    assert {"error", "multi", "close-session"} <= {line["type"] for line in lines}
    for line in lines:
        assert encoded(line) == encoded(line_of(ZkTxn.of(line), ZOOKEEPER, line["seq"], line["t_us"]))
