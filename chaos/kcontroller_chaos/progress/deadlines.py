"""Collects the deadlines of one timed invariant, and reports the earliest that was missed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.progress.stretches import Overdue, Stretches


class Deadlines:
    """Call `check` for each piece of work that became due, then `verdict`."""

    def __init__(self, bound_us: int) -> None:
        self.bound_us, self.checks = bound_us, 0
        self._first: tuple[Overdue, int, str, Mapping[str, Any]] | None = None

    def check(self, able: Stretches, since_us: int, until_us: int, seen: str, **witness: Any) -> None:
        """Checks work that was due from `since_us` until `until_us`, and could be done in `able`.

        `seen` describes the state in which the work is not done, such as "orders-0 has no leader".
        """
        self.checks += 1
        missed = able.overdue(since_us, until_us, self.bound_us)
        if missed is not None and (self._first is None or missed.deadline_us < self._first[0].deadline_us):
            self._first = missed, since_us, seen, witness

    def verdict(self) -> Verdict:
        if self._first is None:
            return Verdict.of(self.checks)
        (start_us, deadline_us), since_us, seen, witness = self._first
        seen += f" at {deadline_us / 1e6:.3f} s, although no fault had prevented progress since {start_us / 1e6:.3f} s"
        times = {"t_us": deadline_us, "due_us": since_us, "healthy_us": start_us}
        where = f"{deadline_us / 1e6:.3f} s into the run"
        return Verdict.violated(self.checks, seen=seen, where=where, witness={**witness, **times})
