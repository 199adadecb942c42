"""Collects the deadlines of one timed invariant, and reports the earliest that was missed."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from operator import itemgetter
from typing import Any

from kcontroller_chaos.analysis.intervals import Span, Stretches
from kcontroller_chaos.analysis.liveness.violations import Violation, first_of
from kcontroller_chaos.checking import Verdict


class Deadlines:
    """Call `check` for each piece of work that became due, then `verdict`.

    `bound_us` and `follows_from` (see `Violation`) apply to the following calls of `check`.
    """

    def __init__(self, bound_us: int, follows_from: tuple[str, ...] = ()) -> None:
        self.bound_us, self.follows_from, self.checks = bound_us, follows_from, 0
        self._missed: list[tuple[int, Violation]] = []

    def check(
        self,
        able: Stretches,
        since_us: int,
        until_us: int,
        seen: str,
        *,
        nodes: tuple[int, ...] | None = None,
        same_as: tuple[str, ...] = (),
        stalls: Sequence[Span] = (),
        **witness: Any,
    ) -> None:
        """Checks work that was due from `since_us` until `until_us`, and could be done in `able`.

        `seen` describes the state in which the work is not done, such as "orders-0 has no leader". In the spans
        `stalls`, a missed deadline means that there was no working controller. See `Violation` for `nodes` and `same_as`.
        """
        # Work that was late, but could never be done, is no evidence.
        self.checks += until_us - since_us <= self.bound_us or bool(able.within([(since_us, until_us)]).spans)
        if (missed := able.overdue(since_us, until_us, self.bound_us)) is None:
            return
        start_us, deadline_us = missed
        seen += f" at {deadline_us / 1e6:.3f} s, although no fault had prevented progress since {start_us / 1e6:.3f} s"
        violation = Violation(
            seen=seen,
            where=f"{deadline_us / 1e6:.3f} s into the run",
            witness={**witness, "t_us": deadline_us, "due_us": since_us, "healthy_us": start_us},
            follows_from=self.follows_from,
            same_as=same_as,
            nodes=nodes,
            span=(start_us, until_us),
            onset=missed,
            stall=next(
                ((max(since_us, start), min(until_us, end)) for start, end in stalls if start <= deadline_us < end),
                None,
            ),
        )
        self._missed.append((deadline_us, violation))

    def verdict(self) -> Verdict:
        missed = [replace(violation, checks=self.checks) for _, violation in sorted(self._missed, key=itemgetter(0))]
        return first_of(missed, self.checks)
