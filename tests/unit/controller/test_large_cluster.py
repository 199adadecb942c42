"""A cluster with more partitions than fit into one request or one event loop iteration."""

import sys
from collections import Counter
from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest

from pytest_kcontroller.controller import batch
from pytest_kcontroller.controller.decide import leader
from pytest_kcontroller.controller.events.leader_and_isr_response import LeaderAndIsrResponseReceived
from pytest_kcontroller.controller.machines import replicas, states
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.utils.turns import CHUNK_SIZE, MAX_REQUEST_PARTITIONS
from tests.tools.controller_box import ControllerBox
from tests.tools.recording_channels import Sent

BROKERS = (1, 2, 3)
PER_TOPIC = 400
TOPICS = 6
"""Enough for more than two chunks of partitions. Chunks do not align with topics."""


@pytest.fixture
def big() -> Iterator[ControllerBox]:
    with ControllerBox(brokers=BROKERS) as box:
        for number in range(TOPICS):
            box.create_topic(f"t{number}", [[1 + at % 3, 1 + (at + 1) % 3] for at in range(PER_TOPIC)])
        box.start()
        yield box


def all_partitions(of: int) -> list[str]:
    """Returns the partitions that have a replica on broker `of`, in request order."""
    hosted = [at for at in range(PER_TOPIC) if of in (1 + at % 3, 1 + (at + 1) % 3)]
    return [f"t{number}-{at}" for number in range(TOPICS) for at in hosted]


def partitions_in(sent: list[Sent]) -> list[str]:
    return [name for one in sent for name in one.entries]


def test_large_requests_are_split_in_order(big: ControllerBox) -> None:
    for broker in BROKERS:
        for kind in ("LeaderAndIsr", "UpdateMetadata"):
            sent = [one for one in big.sent(kind, to=broker) if one.entries]
            assert len(sent) > 1
            assert max(len(one.entries) for one in sent) == MAX_REQUEST_PARTITIONS
        assert partitions_in(big.sent("LeaderAndIsr", to=broker)) == all_partitions(broker)
        kinds = [one.kind for one in big.sent(to=broker) if one.entries]
        assert kinds == sorted(kinds)  # all of LeaderAndIsr, then all of UpdateMetadata
    leaders = {entry.leader for one in big.sent("LeaderAndIsr", to=1) for entry in one.entries.values()}
    (live,) = {tuple(leader.broker_id for leader in one.request.live_leaders) for one in big.sent("LeaderAndIsr", to=1)}
    assert set(live) == leaders


@pytest.mark.slow
def test_stop_replica_is_split_too(big: ControllerBox) -> None:
    big.forget()
    assert big.shut_down(1).result().error_code == 0
    stopped = big.sent("StopReplica", to=1)
    assert max(len(one.entries) for one in stopped) <= MAX_REQUEST_PARTITIONS < len(partitions_in(stopped))
    assert all(big.state(name).leader != 1 for name in ("t0-0", f"t{TOPICS - 1}-{PER_TOPIC - 1}"))


def current_step() -> int:
    """Returns the scheduler's number for the current step."""
    frame = sys._getframe()
    while frame.f_code is not Scheduler._run.__code__:
        assert frame.f_back is not None
        frame = frame.f_back
    return int(frame.f_locals["self"].ran + frame.f_locals["ran"])


class CallCounter:
    """Counts a function's calls per event loop iteration."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self._patch = patch
        self.calls = dict[str, Counter[int]]()

    def watch(self, module: ModuleType, name: str) -> None:
        function, calls = getattr(module, name), self.calls.setdefault(name, Counter())

        def counted(*args: Any, **kwargs: Any) -> Any:
            calls[current_step()] += 1
            return function(*args, **kwargs)

        self._patch.setattr(module, name, counted)


@pytest.mark.slow
def test_no_iteration_handles_two_chunks(big: ControllerBox, monkeypatch: pytest.MonkeyPatch) -> None:
    counter = CallCounter(monkeypatch)
    for name in ("decode_state", "encode_state"):
        counter.watch(states, name)
    for name in ("_make_leader_and_isr", "_make_update_metadata"):
        counter.watch(batch, name)
    counter.watch(replicas, "recipients_of_removal")
    counter.watch(leader, "partition_view")
    big.expire_session()
    big.shut_down(1)
    big.remove_broker(2)
    for name, calls in counter.calls.items():
        assert max(calls.values()) < min(2 * CHUNK_SIZE, calls.total()), (name, calls)


def test_queued_responses_are_handled_over_many_iterations(big: ControllerBox, monkeypatch: pytest.MonkeyPatch) -> None:
    handled = Counter[int]()
    process = LeaderAndIsrResponseReceived.process

    async def counted(event: LeaderAndIsrResponseReceived, term: Term) -> None:
        handled[current_step()] += event.size
        await process(event, term)

    monkeypatch.setattr(LeaderAndIsrResponseReceived, "process", counted)
    big.respond(*big.sent("LeaderAndIsr"))
    assert max(handled.values()) < 2 * CHUNK_SIZE < handled.total()
