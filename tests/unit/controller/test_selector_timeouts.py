"""A plugin selector that hangs is replaced by the default selector for the rest of the term."""

import asyncio
import json
import threading
from collections.abc import Iterator

import pytest

from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.plugin.manager import load_plugins
from tests.tools.controller_box import ControllerBox

LIMIT_S = 0.2
never_times_out = pytest.mark.parametrize("limit_s", [60])
"""For a selector that does not hang. A garbage collection in its thread can take longer than LIMIT_S."""
DEFAULTS = load_plugins(installed=False).selectors_for({})


class Sleepy:
    """Chooses the last live in-sync replica, but hangs or raises on the partition `hangs_on`."""

    name = "sleepy"
    needs_config = True
    needs_log_ends = True

    def __init__(self) -> None:
        self.calls: list[str] = []
        self.threads: list[int] = []
        self.hangs_on = "t-1"
        self.raises: type[BaseException] | None = None

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        self.calls.append(str(partition))
        self.threads.append(threading.get_ident())
        while str(partition) == self.hangs_on:
            if self.raises is not None:
                raise self.raises
        alive = [broker for broker in partition.isr if partition.brokers.live(broker)]
        return LeaderChoice(alive[-1], tuple(alive)) if alive else None


@pytest.fixture
def sleepy() -> Sleepy:
    return Sleepy()


@pytest.fixture
def limit_s() -> float:
    return LIMIT_S


@pytest.fixture
def box(sleepy: Sleepy, limit_s: float) -> Iterator[ControllerBox]:
    selectors = {**DEFAULTS, ElectionReason.OFFLINE: sleepy}
    with ControllerBox(brokers=(1, 2, 3), selectors=selectors, plugin_limit_s=limit_s) as box:
        box.create_topic("t", [[1, 2, 3]] * 3)
        box.start()
        yield box


def test_default_selector_takes_over_at_the_timeout(box: ControllerBox, sleepy: Sleepy) -> None:
    box.remove_broker(1)
    assert sleepy.calls == ["t-0", "t-1"]
    assert [box.state(f"t-{number}").leader for number in range(3)] == [3, 2, 2]
    (bad,) = box.events("selector.bad-answer")
    assert (bad["plugin"], bad["topic"], bad["partition"]) == ("sleepy", "t", 1)
    assert bad["timeout_s"] == 0.2
    assert bad["why"].startswith("the call did not return within 0.2 s; it was stuck at test_selector_timeouts.py:")
    assert bad["why"].endswith("; the selector is disabled for this term")


def test_selector_is_disabled_until_next_term(box: ControllerBox, sleepy: Sleepy) -> None:
    box.create_topic("u", [[2, 3]])
    box.remove_broker(1)
    box.remove_broker(2)
    assert "/config/topics/u" not in box.reads(), "a disabled selector needs no inputs"
    assert sleepy.calls == ["t-0", "t-1"]
    assert [box.state(f"t-{number}").leader for number in range(3)] == [3, 3, 3]
    sleepy.hangs_on = ""
    box.expire_session()
    box.register_broker(2)
    box.remove_broker(3)
    assert sleepy.calls[2:] == ["t-0", "t-1", "t-2", "u-0"]
    assert len(box.events("selector.bad-answer")) == 1


@never_times_out
def test_batch_runs_in_one_worker_thread(box: ControllerBox, sleepy: Sleepy) -> None:
    sleepy.hangs_on = ""
    box.remove_broker(1)
    assert len(sleepy.calls) == 3
    assert len(dict.fromkeys(sleepy.threads)) == 1
    assert sleepy.threads[0] != threading.get_ident()


@never_times_out
@pytest.mark.parametrize("kind", [ValueError, SystemExit, asyncio.CancelledError, KeyboardInterrupt, GeneratorExit])
def test_any_exception_falls_back_for_that_partition_only(
    box: ControllerBox, sleepy: Sleepy, kind: type[BaseException]
) -> None:
    sleepy.raises = kind
    box.remove_broker(1)
    assert [box.state(f"t-{number}").leader for number in range(3)] == [3, 2, 3]
    assert [bad["why"] for bad in box.events("selector.bad-answer")] == [f"the selector raised {kind.__name__}()"]


def test_selector_that_hangs_in_preflight_is_disabled_in_every_term(box: ControllerBox, sleepy: Sleepy) -> None:
    sleepy.hangs_on = "__trial-0"
    box.controller.run_preflight(dict.fromkeys(ElectionReason, sleepy))
    assert sleepy.calls == ["__trial-0"]
    for removed in (1, 2):
        box.remove_broker(removed)
    box.expire_session()
    box.register_broker(2)
    box.remove_broker(3)
    assert sleepy.calls == ["__trial-0"]
    bad = box.events("selector.bad-answer")
    assert [(event["topic"], event["partition"]) for event in bad] == [("t", 0)] * 2, "once in a term"
    for event in bad:
        assert event["why"].startswith(
            "the call did not return within 0.2 s; it was stuck at test_selector_timeouts.py:"
        )
        assert event["why"].endswith(", in the check at node start; the selector is disabled for all terms")
        assert json.loads(event["input"])["topic"] == "__trial"
    assert box.events("selector.waiting") == [], "a disabled selector needs no inputs"


@never_times_out
@pytest.mark.parametrize("raises", [None, ValueError, SystemExit, asyncio.CancelledError])
def test_preflight_ignores_results_and_exceptions(
    box: ControllerBox, sleepy: Sleepy, raises: type[BaseException] | None
) -> None:
    sleepy.hangs_on, sleepy.raises = ("__trial-0", raises) if raises else ("", None)
    box.controller.run_preflight(dict.fromkeys(ElectionReason, sleepy))
    assert sleepy.calls == ["__trial-0"] * len(ElectionReason)
    box.remove_broker(1)
    assert [box.state(f"t-{number}").leader for number in range(3)] == [3, 3, 3]
    assert box.events("selector.bad-answer") == []
