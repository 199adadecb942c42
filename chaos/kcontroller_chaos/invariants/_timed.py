"""The base classes of the built-in invariants that need the events of a run with `timed_invariants`."""

from abc import abstractmethod
from collections.abc import Iterator

from kcontroller_chaos.analysis.health.cluster import ClusterHealth, health
from kcontroller_chaos.analysis.intervals import end_us, seconds
from kcontroller_chaos.analysis.judge import Obligation, judge
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import RunTiming


class TimedInvariant(Invariant):
    timed = True

    def check(self, history: History) -> Verdict:
        if not history.of(RunTiming):
            return Verdict.of(
                0, "the run has no `run.timing` event: it had `timed_invariants` off, or is from before 0.3.0"
            )
        verdict = self.check_timed(history)
        tampered_us = health(history).tampered_us
        if tampered_us >= end_us(history):
            return verdict
        why = "when another client changed /controller_epoch or deleted a parent znode"
        return verdict.except_for([f"the time after {seconds(tampered_us)}, {why}"])

    @abstractmethod
    def check_timed(self, history: History) -> Verdict:
        """Checks a history that has a `run.timing` event."""


class DeadlineInvariant(TimedInvariant):
    def check_timed(self, history: History) -> Verdict:
        return judge(self.obligations(history, health(history)), health(history).end_us)

    @abstractmethod
    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        """Yields each piece of work that became due, whether or not it was done or could be done."""
