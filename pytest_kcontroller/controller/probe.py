"""Traces the events and state transitions of simulated controllers, for the coverage of a hunt.

The trace is not part of the history, and tracing does not affect a run. Outside `tracing`, the calls do nothing.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field

from pytest_kcontroller.controller.transitions import PartitionState, ReplicaState
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.per_thread import PerThread

Step = tuple[int, str, str]
"""The time in microseconds, the name of an event, and a transition that the event attempts or "" for its start."""


@dataclass(slots=True)
class _Trace:
    now_us: Callable[[], int]
    steps: list[Step] = field(default_factory=list)
    events: dict[int, str] = field(default_factory=dict)
    """The current event of each simulated process, by the id of its event loop."""


_traces = PerThread[tuple[_Trace, ...]](())


@contextmanager
def tracing(now_us: Callable[[], int]) -> Iterator[list[Step]]:
    """Yields a list that receives the steps of all controllers that this thread simulates, in order."""
    trace = _Trace(now_us)
    with _traces.holding((*_traces.get(), trace)):
        yield trace.steps


def trace_event(name: str) -> None:
    """Notes that a controller starts to handle an event."""
    for trace in _traces.get():
        trace.events[id(asyncio.get_running_loop())] = name
        trace.steps.append((trace.now_us(), name, ""))


def trace_transitions[State: (PartitionState, ReplicaState)](
    tps: Iterable[TopicPartition], states: Mapping[TopicPartition, State], target: State
) -> None:
    """Notes that the current event attempts valid transitions from `states`, which omits non-existent ones."""
    for trace in _traces.get():
        event = trace.events[id(asyncio.get_running_loop())]
        absent = type(target).NON_EXISTENT
        for before in dict.fromkeys([states.get(tp, absent) for tp in tps]):
            trace.steps.append((trace.now_us(), event, transition_name(before, target)))


def transition_name(before: str, after: str) -> str:
    """Returns a name such as `NewPartition->OnlinePartition`."""
    return f"{before}->{after}"
