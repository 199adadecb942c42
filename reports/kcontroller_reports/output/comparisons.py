"""The report's sections for the comparison.json files that `kcontroller compare --out` wrote. They need no Spark."""

import math
from collections import Counter
from collections.abc import Sequence

from markupsafe import Markup
from matplotlib.axes import Axes
from matplotlib.ticker import MaxNLocator

from kcontroller_chaos.comparison import wording
from kcontroller_chaos.comparison.result import Comparison, FigureComparison
from kcontroller_reports.output import drawing
from kcontroller_reports.output.markdown import code_block, table_md
from kcontroller_reports.output.table import Table, text_table
from kcontroller_reports.output.templating import render
from pytest_kcontroller.infra.markdown import escape
from pytest_kcontroller.utils.text import printable

#: The most causes of exclusion that one comparison lists. comparison.json has all of them.
SHOWN_EXCLUSIONS = 20
_BAR_CELLS = 10


def comparisons_html(comparisons: Sequence[Comparison], first: int = 1) -> Markup:
    """Returns the sections as part of a page. Their anchors are numbered from `first`."""
    return Markup(_render("comparisons.html.j2", comparisons, first))


def comparisons_page(comparisons: Sequence[Comparison]) -> str:
    """Returns report.html for a report without runs."""
    return drawing.with_unique_ids(_render("comparisons_page.html.j2", comparisons))


def _render(template: str, comparisons: Sequence[Comparison], first: int = 1) -> str:
    helpers = {"wording": wording, "differing": _differing, "plot": pairs_svg, "figure_table": _table}
    return render(template, comparisons=comparisons, first=first, shown=SHOWN_EXCLUSIONS, **helpers)


def _table(comparison: Comparison, *, bars: bool = False) -> Table:
    rows = zip(wording.rows(comparison), comparison.figures, strict=True)
    styles = ["first name", *["number"] * (len(wording.COLUMNS) - 2), "", ""]
    titles = [*wording.COLUMNS, "pairs"] if bars else wording.COLUMNS
    return text_table(titles, [(*cells, _bar(figure)) for cells, figure in rows], styles)


def _differing(comparison: Comparison) -> list[FigureComparison]:
    """Returns the figures that are worth a plot, beginning with those that have a clear difference."""
    return sorted(
        (figure for figure in comparison.figures if figure.wins or figure.losses),
        key=lambda figure: figure.better is None,
    )


def pairs_svg(figure: FigureComparison) -> str:
    """Plots each pair at its values in A and B. The area of a dot grows with the number of equal pairs."""
    with drawing.figure(3.3, 3.1, left=0.65, top=0.15) as axes:
        low, high = min(*figure.a, *figure.b), max(*figure.a, *figure.b)
        margin = (high - low) / 5 or 1  # leaves room for the labels in the corners
        limits = (low - margin, high + margin)
        axes.plot(limits, limits, color=drawing.SOFT, linewidth=0.7, linestyle="--")
        counts = Counter(zip(figure.a, figure.b, strict=True))
        largest = max(*counts.values(), 10)
        sizes = [12 + 160 * count / largest for count in counts.values()]
        a, b = zip(*counts, strict=True)
        axes.scatter(a, b, s=sizes, color=drawing.kind_colour(1), edgecolors=drawing.TEXT, linewidths=0.4, alpha=0.8)
        _label(axes, figure, limits)
        return drawing.svg(axes, label=f"{wording.title(figure)} of each pair: B against A")


def _label(axes: Axes, figure: FigureComparison, limits: tuple[float, float]) -> None:
    unit = f" ({printable(figure.unit)})" if figure.unit else ""
    axes.set(xlim=limits, ylim=limits, xlabel=f"A{unit}", ylabel=f"B{unit}")
    integers = all(value == math.floor(value) for value in (*figure.a, *figure.b))
    for axis in (axes.xaxis, axes.yaxis):
        axis.set_major_locator(MaxNLocator(5, integer=integers))
    axes.ticklabel_format(useOffset=False)
    above, below = "AB" if figure.lower_is_better else "BA"
    axes.text(0.03, 0.98, f"{above} wins", transform=axes.transAxes, color=drawing.SOFT, ha="left", va="top")
    axes.text(0.98, 0.03, f"{below} wins", transform=axes.transAxes, color=drawing.SOFT, ha="right", va="bottom")


def comparisons_md(comparisons: Sequence[Comparison]) -> str:
    """Returns the sections for report.md. GitHub shows no embedded image, so the plot consists of characters."""
    return "".join(map(_markdown, comparisons))


def _markdown(comparison: Comparison) -> str:
    parts = [f"## Comparison: {escape(comparison.campaign)}\n"]
    if warning := wording.warning(comparison):
        parts.append(f"**{escape(warning)}**\n")
    parts += [f"{escape(line)}\n" for line in wording.shortfalls(comparison)]
    lines = (*wording.variant_lines(comparison), wording.pairs_line(comparison))
    parts.append("".join(f"- {escape(line)}\n" for line in lines))
    if comparison.figures:
        parts.append(table_md(_table(comparison, bars=True)).removesuffix("\n"))
        parts.append("Share of the pairs: █ B wins, ░ ties, ▒ A wins. report.html plots each pair.\n")
    parts += [f"{escape(note)}\n" for note in wording.notes(comparison)]
    for text, command in wording.exclusions(comparison)[:SHOWN_EXCLUSIONS]:
        parts.append(f"{escape(text)}\n\n{code_block(command)}")
    return "".join(f"{part}\n" for part in parts)


def _bar(figure: FigureComparison) -> str:
    wins, losses = (round(_BAR_CELLS * count / len(figure.seeds)) for count in (figure.wins, figure.losses))
    return ("█" * wins + "░" * (_BAR_CELLS - wins - losses) + "▒" * losses)[:_BAR_CELLS]
