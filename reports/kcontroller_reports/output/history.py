"""The page's sections on flaky seeds, trends and coverage."""

from __future__ import annotations

from dataclasses import dataclass

from markupsafe import Markup

from kcontroller_chaos.evaluation.cluster_states import STATES
from kcontroller_reports.aggregates.coverage import Coverage
from kcontroller_reports.aggregates.history import History
from kcontroller_reports.aggregates.trends import FIGURES, Trend
from kcontroller_reports.formatting import pluralize
from kcontroller_reports.output import history_text
from kcontroller_reports.output.templating import render
from kcontroller_reports.output.trend_plot import trend_plot

#: The number of trends on the page. summary.json has the others.
SHOWN_TRENDS = 6


@dataclass(frozen=True, slots=True)
class Section:
    """`html` starts with a heading that has the id `anchor`."""

    anchor: str
    title: str
    html: Markup


def history_sections(history: History | None, coverage: Coverage | None) -> list[Section]:
    """Returns the sections that have content."""
    sections = []
    if history and history.flaky:
        sections.append(_section("flaky", "Flaky seeds", history=history))
    if history and history.trends:
        shown = sorted(history.trends, key=_relevance)[:SHOWN_TRENDS]
        omitted = len(history.trends) - len(shown)
        plotted = [(trend, _plots(trend)) for trend in shown]
        sections.append(_section("trends", "Trends", trends=plotted, only_in_json=omitted, history=history))
    if coverage and coverage.kinds:
        others = {state for kind in coverage.kinds for state in kind.states} - STATES.keys()  # from a later release
        states = STATES | dict.fromkeys(sorted(others), "")
        sections.append(_section("coverage", "Coverage", coverage=coverage, states=states))
    return sections


def _section(anchor: str, title: str, **values: object) -> Section:
    html = render(f"history_{anchor}.html.j2", words=history_text, pluralize=pluralize, **values)
    return Section(anchor, title, Markup(f'<h2 id="{anchor}">{title}</h2>\n{html}'))


def _relevance(trend: Trend) -> tuple[bool, bool]:
    """Orders rises first, then falls."""
    changes = {last[1].change for name in FIGURES if (last := trend.last_change(name))}
    return "higher" not in changes, not changes


def _plots(trend: Trend) -> dict[str, str]:
    return {name: trend_plot(trend, name) for name in FIGURES if any(point.level(name) for point in trend.points)}
