"""A healthy controller removes a broker that is not registered from leadership and from ISRs in time."""

from __future__ import annotations

from functools import partial

from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import TimedInvariant
from kcontroller_chaos.progress.deadlines import Deadlines
from kcontroller_chaos.progress.health import health
from kcontroller_chaos.progress.partitions import Phase, partition_lives


class DeadLeaveIsrInTime(TimedInvariant):
    name = "dead-leave-isr-in-time"
    kind = LIVENESS
    expected = "a dead broker stops being a leader in time, and leaves every ISR that has another member"
    source = "kafka.controller.KafkaController.onBrokerFailure"

    def check_timed(self, history: History) -> Verdict:
        model = health(history)
        deadlines = Deadlines(model.bound_us)
        lives = partition_lives(history)
        for broker in sorted({broker for life in lives for broker in life.brokers}):
            absent = model.absent(broker)
            deadlines.checks += len(absent.spans) - 1  # the first span precedes the broker's first registration
            if not any(model.controller.overdue(*span, model.bound_us) for span in absent.spans):
                continue
            for life in (life for life in lives if broker in life.brokers):
                seen = f"the dead broker {broker} is still the leader or in the ISR of {life.tp}"
                for span in absent.within(life.spans(partial(_must_leave, broker))).spans:
                    deadlines.check(model.controller, *span, seen, broker=broker, **life.witness)
        return deadlines.verdict()


def _must_leave(broker: int, phase: Phase) -> bool:
    if (state := phase.state) is None or broker not in phase.assignment.replicas:
        return False
    return state.leader == broker or (broker in state.isr and len(set(state.isr)) > 1)
