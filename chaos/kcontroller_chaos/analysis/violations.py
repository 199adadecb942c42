"""A violation with the details from which evaluation/attribution.py finds its causes (see `consequences`)."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from kcontroller_chaos.analysis.intervals import Span
from kcontroller_chaos.checking import Outcome, Verdict


@dataclass(frozen=True, slots=True, kw_only=True)
class Violation(Verdict):
    """A violation. Its witness names its subject: a topic, partition, node or znode."""

    verdict: Outcome | str = Outcome.VIOLATED
    aspect: str = ""
    """The way in which the invariant is violated, if there are several."""
    signs: tuple[str, ...] = ()
    """Codes for what else the history shows about this violation, such as the trace of a known bug."""
    nodes: tuple[int, ...] | None = None
    """The nodes that the failure concerns. The default is the witness's `node` or `broker`."""
    span: Span | None = None
    """When the failure existed. The default is from the witness's time on, or always if the witness has no time."""
    onset: Span | None = None
    """A cause must have existed at some time in this span. The default is `span`."""
    stall: Span | None = None
    """When this failure kept the cluster from having a working controller."""
    others: tuple[Verdict, ...] = ()
    """The invariant's further violations in this run."""


def first_of(violations: Sequence[Verdict], checks: int, why: str = "") -> Verdict:
    """Returns the first violation with the others attached, or `Verdict.of(checks, why)` if there is none."""
    if not violations:
        return Verdict.of(checks, why)
    return replace(as_violation(violations[0]), others=tuple(violations[1:]))


def as_violation(verdict: Verdict) -> Violation:
    if isinstance(verdict, Violation):
        return verdict
    return Violation(checks=verdict.checks, seen=verdict.seen, where=verdict.where, witness=verdict.witness)
