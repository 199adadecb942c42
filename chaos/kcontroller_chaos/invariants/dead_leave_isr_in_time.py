"""A healthy controller removes a broker that is not registered from leadership and from ISRs in time.

A dead member of an ISR blocks every produce request with `acks=all`.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from functools import partial
from itertools import pairwise
from operator import attrgetter

from kcontroller_chaos.analysis.facts.partitions import Life, Phase, timelines
from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.judge import Obligation
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import DeadlineInvariant


class DeadLeaveIsrInTime(DeadlineInvariant):
    name = "dead-leave-isr-in-time"
    kind = LIVENESS
    expected = "a dead broker stops being a leader in time, and leaves every ISR that has another member"
    source = "kafka.controller.KafkaController.onBrokerFailure"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        lives = timelines(history).lives
        for broker in sorted({broker for life in lives for broker in life.brokers}):
            absent = model.absent(broker)
            # There is always a span: the first precedes the broker's first registration.
            _, last_absent_us = absent.spans[-1]
            for life in lives:
                if life.phases[0].start_us >= last_absent_us or broker not in life.brokers:
                    continue
                seen = f"the dead broker {broker} is still the leader or in the ISR of {life.tp}"
                must_leave = absent.within(life.spans(partial(_must_leave, broker)))
                for start_us, end_us in must_leave.spans:
                    signs = ("rejoined",) if _rejoined(life, broker, start_us) else ()
                    witness = {"broker": broker, **life.witness}
                    yield Obligation((start_us, end_us), model.controller, model.bound_us, seen, witness, signs=signs)


def _rejoined(life: Life, broker: int, t_us: int) -> bool:
    """Whether the write at this time added the broker to the ISR: the controller accepts members that are not eligible."""
    first = bisect_left(life.phases, t_us, key=attrgetter("start_us"))
    last = bisect_right(life.phases, t_us, key=attrgetter("start_us"))
    phases = life.phases[max(first - 1, 0) : last]  # those that start at this time, and the one before
    states = [phase.state for phase in phases if phase.state is not None]
    return any(broker not in before.isr and now.leader != broker for before, now in pairwise(states))


def _must_leave(broker: int, phase: Phase) -> bool:
    state = phase.state
    if state is None or broker not in phase.assignment.replicas:
        return False
    return state.leader == broker or (broker in state.isr and len(set(state.isr)) > 1)
