"""Collects the checks of one record invariant, and turns them into its verdict."""

from dataclasses import dataclass, field, replace
from typing import Any

from kcontroller_chaos.analysis.clients.records.values import with_base64
from kcontroller_chaos.checking import Outcome, Verdict
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.wording import abridge


@dataclass(slots=True)
class Tally:
    """Counts the checks of one invariant, and keeps its first violation."""

    checks: int = 0
    violations: int = 0
    first: tuple[str, str, dict[str, Any]] | None = None
    undecided: str = ""
    """Why some of the checks could not be made."""
    skipped: dict[str, list[TopicPartition]] = field(default_factory=dict)
    """The partitions to which the invariant does not apply, by reason."""
    excused: list[str] = field(default_factory=list)
    """The observations that contradict the invariant, but that the protocol allows."""

    def doubt(self, why: str) -> None:
        """Notes that a check could not be made. The first reason is kept."""
        if not self.undecided:
            self.undecided = why

    def skip(self, tp: TopicPartition, why: str) -> None:
        self.skipped.setdefault(why, []).append(tp)

    def violate(self, tp: TopicPartition, offset: int, seen: str, **witness: Any) -> None:
        self.violations += 1
        if self.first is None:
            place = {"topic": tp.topic, "partition": tp.partition, "offset": offset}
            where = f"{tp}, offset {offset}" if offset >= 0 else str(tp)
            self.first = f"{tp}: {seen}", where, place | with_base64(witness)

    def verdict(self, idle: str) -> Verdict:
        """Returns the verdict of the tallied checks.

        A violation stands even if other checks could not be made. `idle` is the reason for having no checks.
        """
        if self.first is None:
            return Verdict.unknown(self.undecided) if self.undecided else self._without_violation(idle)
        seen, where, witness = self.first
        if self.violations > 1:
            seen += f" (and {self.violations - 1} more)"
        return Verdict.violated(self.checks, seen=seen, where=where, witness=witness | {"count": self.violations})

    def _without_violation(self, idle: str) -> Verdict:
        """Returns the verdict if nothing was violated or in doubt.

        An allowed difference must neither fail a correct system nor count as held.
        """
        if self.excused:
            seen = f"an allowed loss of data prevents the check: {abridge(self.excused, '; ')}"
            return Verdict(verdict=Outcome.NEVER_EXERCISED, seen=seen)
        skipped = "; ".join(f"{abridge(partitions)} ({why})" for why, partitions in self.skipped.items())
        if not self.checks:
            return Verdict.of(0, skipped or idle)
        return replace(Verdict.of(self.checks), seen=f"not checked: {skipped}" if skipped else "")
