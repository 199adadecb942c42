"""Has the judge rule on an auditor's delayed steps when the run ends.

One pause delays the steps of every partition. As findings, those would fill the history. Unlike the excuses in
`invariants/_leaders.py`, these need only the faults, so they also apply with `timed_invariants` off.
"""

from functools import cached_property

from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.intervals import Span, Stretches
from kcontroller_chaos.analysis.judge import Obligation, decide
from kcontroller_chaos.analysis.tolerances import NEXT_FETCH
from kcontroller_chaos.audit.auditor import Findings
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.read import build_history
from pytest_kcontroller.model import history as events


class Deadlines:
    """Collects the events of KINDS. Call the other methods only after the last one."""

    KINDS = tuple(
        event_class.kind
        for event_class in (
            *(events.FaultAsked, events.FaultApplied, events.FaultNotApplied, events.FaultHealed, events.FaultSkipped),
            *(events.TestAction, events.HoldReached, events.HoldReleased, events.AnswerLost, events.NodeStarted),
        )
    )

    def __init__(self, report: Findings, session_timeout_ms: int) -> None:
        self._report = report
        self._session_timeout_ms = session_timeout_ms
        self._events: list[Event] = []

    def add(self, event: Event) -> None:
        if event["kind"] in self.KINDS:
            self._events.append(event)

    @cached_property
    def health(self) -> Health:
        return Health(build_history(self._events), self._session_timeout_ms)

    def working(self, *parts: Part, node: int, peer: int | None = None) -> Stretches:
        """A step at the very time of a healing still counts as part of the fault."""
        found = self.health.impairments(*parts, node=node, peer=peer)
        return self.health.working(
            (impairment._replace(end_us=impairment.end_us + 1) for impairment in found), NEXT_FETCH
        )

    def running_during(self, node: int, span: Span) -> Stretches:
        """Excludes only the parts of `span` in which the node is paused or frozen."""
        overlaps = []
        for pause in self.health.impairments(Part.PROCESS, node=node):
            start_us = max(pause.start_us, span[0])
            end_us = min(pause.end_us + 1, span[1])
            if start_us < end_us:
                overlaps.append(pause._replace(start_us=start_us, end_us=end_us))
        return self.health.working(overlaps, NEXT_FETCH)

    def missed(self, needs: Stretches, span: Span, deadline_us: int, resume_us: int) -> int | None:
        """Returns the deadline that passed in `span`, or None. After an interruption, it is at least `resume_us` later."""
        ruling = decide(Obligation(span, needs, deadline_us - span[0], resume_us=resume_us))
        if ruling.missed is None:
            self._report.excused.append(ruling)
        return ruling.missed and ruling.missed.deadline_us
