"""Shared plotting code. matplotlib draws with placeholder colours, which become CSS variables.

One SVG therefore serves light mode, dark mode and print. It contains no dates, so the same input gives the same bytes.
"""

import hashlib
import html
import io
import logging
import re
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import count
from typing import Any, Final

import matplotlib
from matplotlib.axes import Axes
from matplotlib.backends.backend_svg import FigureCanvasSVG
from matplotlib.figure import Figure

from kcontroller_chaos.faults import kcontroller_faults
from pytest_kcontroller.utils.text import printable

logging.getLogger("matplotlib").setLevel(logging.ERROR)  # keep its warnings out of the terminal

_NAMES: Final = ("text", "soft", "line", "page", "violated", "zombie", "application")
KIND_COLOURS: Final = 8  # the size of the colour-blind safe Okabe-Ito palette
NODE_COLOURS: Final = 12  # in style.css
#: Lines only: dots and circles would add hundreds of curves to each plot.
_HATCHES: Final = ("////", "\\\\\\\\", "----", "xxxx", "||||", "++++", "//", "xx", "")
_ANGLES: Final = {"/": (135,), "\\": (45,), "-": (0,), "x": (45, 135), "|": (90,), "+": (0, 90), "": ()}

_PLACEHOLDERS: Final = {
    **{name: f"#0a00{number:02x}" for number, name in enumerate(_NAMES)},
    **{f"kind-{number}": f"#0b00{number:02x}" for number in range(KIND_COLOURS)},
    **{f"node-{number}": f"#0c00{number:02x}" for number in range(NODE_COLOURS)},
}
_VARIABLES: Final = {colour: f"var(--{name})" for name, colour in _PLACEHOLDERS.items()}
TEXT, SOFT, LINE, PAGE, VIOLATED, ZOMBIE, APPLICATION = (_PLACEHOLDERS[name] for name in _NAMES)

_RC: Final[dict[Any, Any]] = {
    "svg.fonttype": "none",
    "svg.hashsalt": "kcontroller",
    "font.family": "sans-serif",
    "font.sans-serif": ["DejaVu Sans"],
    "font.size": 8.5,
    "text.parse_math": False,  # a dollar sign in a name is literal
    "text.color": TEXT,
    "axes.edgecolor": LINE,
    "axes.labelcolor": SOFT,
    "xtick.color": LINE,
    "ytick.color": LINE,
    "xtick.labelcolor": TEXT,
    "ytick.labelcolor": TEXT,
    "hatch.linewidth": 0.7,
    "axes.spines.top": False,
    "axes.spines.right": False,
}


class FaultStyles:
    """The colour and hatch of each kind of fault. They are the same in every plot and every report of a release."""

    def __init__(self, kinds: Sequence[str]) -> None:
        known = dict.fromkeys([*(fault.kind for fault in kcontroller_faults()), *sorted(kinds)])
        self._number = {kind: number for number, kind in enumerate(known)}

    def name(self, kind: str) -> str:
        return f"kind-{self._number.get(kind, 0) % KIND_COLOURS}"

    def colour(self, kind: str) -> str:
        return _PLACEHOLDERS[self.name(kind)]

    def hatch(self, kind: str) -> str:
        return _HATCHES[self._number.get(kind, 0) % len(_HATCHES)]

    def background(self, kind: str) -> str:
        """Returns the same colour and hatch in CSS, for a legend."""
        hatch = self.hatch(kind)
        lines = f"var(--text) 0 1px, transparent 1px {16 // max(1, len(hatch))}px"
        layers = [f"repeating-linear-gradient({angle}deg, {lines})" for angle in _ANGLES[hatch[:1]]]
        return ", ".join([*layers, f"var(--{self.name(kind)})"])


def kind_colour(number: int) -> str:
    return _PLACEHOLDERS[f"kind-{number % KIND_COLOURS}"]


class NodeColours:
    """Gives out the colours in the order of a run's node ids, so that the first nodes get the most distinct ones."""

    def __init__(self, nodes: Sequence[int]) -> None:
        self._number = {node: number for number, node in enumerate(sorted(nodes))}

    def name(self, node: int) -> str:
        return f"node-{self._number[node] % NODE_COLOURS}"

    def colour(self, node: int | None) -> str:
        return LINE if node is None else _PLACEHOLDERS[self.name(node)]


@contextmanager
def figure(width: float, height: float, *, left: float, bottom: float = 0.45, top: float = 0.1) -> Iterator[Axes]:
    """Yields the axes of a new figure, with sizes in inches. The user's matplotlib settings are ignored."""
    with matplotlib.rc_context(), warnings.catch_warnings():
        matplotlib.rcdefaults()
        matplotlib.rcParams.update(_RC)
        warnings.filterwarnings("ignore", message="Glyph .* missing from")  # the browser has the fonts
        fig = Figure(figsize=(width, height), facecolor="none")
        FigureCanvasSVG(fig)
        box = (left / width, bottom / height, 1 - (left + 0.15) / width, 1 - (bottom + top) / height)
        axes = fig.add_axes(box)
        axes.set_facecolor("none")
        yield axes


def svg(axes: Axes, *, label: str) -> str:
    """Returns the figure as an inline `<svg>` element."""
    file = io.StringIO()
    axes.get_figure(root=True).savefig(  # type: ignore[union-attr]
        file, format="svg", transparent=True, metadata=dict.fromkeys(("Creator", "Date", "Format", "Type"))
    )
    markup = file.getvalue()
    markup = markup[markup.index("<svg") :].strip()
    markup = re.sub(r"\s*<metadata>.*?</metadata>", "", markup, count=1, flags=re.DOTALL)
    markup = re.sub(r"\s*<style type=\"text/css\">.*?</style>", "", markup, count=1, flags=re.DOTALL)
    markup = re.sub(r"<!--.*?-->\s*", "", markup, flags=re.DOTALL)
    markup = re.sub(r' (?:width|height)="[\d.]+pt"', "", markup, count=2)
    markup = re.sub(r">\s*\n\s*<", "><", markup)
    prefix = "p" + hashlib.sha256((label + markup).encode()).hexdigest()[:8]
    markup = re.sub(r"<[^>]*>", lambda tag: _tag(tag.group(), prefix), markup)  # only tags, not the text between them
    return markup.replace("<svg ", f'<svg role="img" aria-label="{html.escape(printable(label))}" ', 1)


def with_unique_ids(page: str) -> str:
    """Numbers the ids of each plot. Otherwise a plot would take its fills from an equal one, which may be hidden."""
    numbers = count(1)

    def renumber(plot: re.Match[str]) -> str:
        return _ID_PREFIX.sub(rf"\g<1>p{next(numbers)}-", plot.group())

    return re.sub(r"<svg .*?</svg>", renumber, page, flags=re.DOTALL)


_ID_PREFIX: Final = re.compile(r'( id="|url\(#|xlink:href="#)p[0-9a-f]{8}-')
_UNUSED_ID: Final = re.compile(r' id="(?:figure|axes|patch|text|line2d|matplotlib\.axis|xtick|ytick)_\d+"')
_EXCESS_DIGITS: Final = re.compile(r"(?<=[ \"(,])(-?\d+\.\d\d)\d+")


def _tag(tag: str, prefix: str) -> str:
    tag = _EXCESS_DIGITS.sub(r"\1", _UNUSED_ID.sub("", re.sub(r"\s*\n\s*", " ", tag)))
    tag = re.sub(r'( id="|url\(#|xlink:href="#)', rf"\g<1>{prefix}-", tag)
    return re.sub(r"#[0-9a-f]{6}", lambda colour: _VARIABLES.get(colour.group(), colour.group()), tag)
