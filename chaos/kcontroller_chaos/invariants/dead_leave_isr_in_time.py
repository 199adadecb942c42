"""A healthy controller removes a broker that is not registered from leadership and from ISRs in time.

A dead member of an ISR blocks every produce request with `acks=all`.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from functools import partial
from itertools import pairwise
from operator import attrgetter

from kcontroller_chaos.analysis.liveness.deadlines import Deadlines
from kcontroller_chaos.analysis.liveness.health import health
from kcontroller_chaos.analysis.liveness.partitions import Life, Phase, partition_lives
from kcontroller_chaos.analysis.liveness.violations import STALLED_CONTROLLER, WRONG_WRITES
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import TimedInvariant

FOLLOWS_FROM = ("dead-leave-isr-at-failover", "all-led-after-healing", STALLED_CONTROLLER, *WRONG_WRITES)


class DeadLeaveIsrInTime(TimedInvariant):
    name = "dead-leave-isr-in-time"
    kind = LIVENESS
    expected = "a dead broker stops being a leader in time, and leaves every ISR that has another member"
    source = "kafka.controller.KafkaController.onBrokerFailure"

    def check_timed(self, history: History) -> Verdict:
        model = health(history)
        deadlines = Deadlines(model.bound_us, FOLLOWS_FROM)
        lives = partition_lives(history)
        for broker in sorted({broker for life in lives for broker in life.brokers}):
            absent = model.absent(broker)
            deadlines.checks += len(absent.spans) - 1  # the first span precedes the broker's first registration
            if not any(model.controller.overdue(*span, model.bound_us) for span in absent.spans):
                continue
            for life in (life for life in lives if broker in life.brokers):
                seen = f"the dead broker {broker} is still the leader or in the ISR of {life.tp}"
                for span in absent.within(life.spans(partial(_must_leave, broker))).spans:
                    same_as = ("relieved-stay-out-of-isr",) if _rejoined(life, broker, span[0]) else ()
                    deadlines.check(model.controller, *span, seen, same_as=same_as, broker=broker, **life.witness)
        return deadlines.verdict()


def _rejoined(life: Life, broker: int, t_us: int) -> bool:
    """Whether the write at this time added the broker to the ISR: the controller accepts members that are not eligible."""
    first, last = (find(life.phases, t_us, key=attrgetter("start_us")) for find in (bisect_left, bisect_right))
    states = [phase.state for phase in life.phases[max(first - 1, 0) : last] if phase.state is not None]
    return any(broker not in before.isr and now.leader != broker for before, now in pairwise(states))


def _must_leave(broker: int, phase: Phase) -> bool:
    if (state := phase.state) is None or broker not in phase.assignment.replicas:
        return False
    return state.leader == broker or (broker in state.isr and len(set(state.isr)) > 1)
