"""The base class of the built-in invariants that need the events of a run with `timed_invariants`."""

from __future__ import annotations

from abc import abstractmethod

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
        return self.check_timed(history)

    @abstractmethod
    def check_timed(self, history: History) -> Verdict:
        """Checks a history that has a `run.timing` event."""
