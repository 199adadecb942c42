"""What the legend of a timeline's plot explains."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.evaluation.recovery import SKIPPED
from kcontroller_reports.formatting import fault_name, shorten
from kcontroller_reports.output.drawing import FaultStyles, NodeColours
from kcontroller_reports.output.plots import View
from kcontroller_reports.output.timelines import Timeline

_MAX_KEYS = 24


@dataclass(frozen=True, slots=True)
class Legend:
    nodes: Sequence[tuple[int, str]]  # each with the name of its colour
    faults: Sequence[tuple[str, str]]  # each kind with its CSS background
    has_applications: bool
    may_have_zombies: bool  # only a node that reports its own view can be seen to disagree
    has_failure: bool


def legend_of(timeline: Timeline, kinds: FaultStyles, view: View) -> Legend:
    colours = NodeColours(timeline.nodes)
    shown = dict.fromkeys(fault.kind for fault in timeline.faults if fault.status != SKIPPED and view.shows(fault))
    views = {span.view for spans in (timeline.sessions, timeline.controllers, timeline.owners) for span in spans}
    return Legend(
        nodes=[(node, colours.name(node)) for node in timeline.nodes[:_MAX_KEYS]],
        faults=[(shorten(fault_name(kind), 40), kinds.background(kind)) for kind in list(shown)[:_MAX_KEYS]],
        has_applications=any(application.processes for application in timeline.applications),
        may_have_zombies=bool(views & {"client", "node", "program"}),
        has_failure=bool(view.about or timeline.marks_us),
    )
