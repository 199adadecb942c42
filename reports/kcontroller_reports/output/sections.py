"""The sections that plugins add to a report. A plugin's failure becomes a remark and never prevents the report."""

import base64
import io
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from itertools import groupby
from numbers import Number
from typing import Any

import pluggy
from pyspark.sql import DataFrame, Row
lazy from matplotlib.figure import Figure

from kcontroller_reports.formatting import shorten
from kcontroller_reports.output.table import Table, text_table
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import ReportSection
from pytest_kcontroller.plugin.failures import INTERRUPTS, error_location, format_exception
from pytest_kcontroller.plugin.hook_calls import HookCall
from pytest_kcontroller.plugin.manager import load_plugins, new_manager, register, third_party_sources

MAX_SECTIONS = 10
MAX_ROWS = 100
MAX_COLUMNS = 20
_MAX_CELL_LENGTH = 200
_MAX_PNG_BYTES = 300_000
#: A figure has this many pixels per inch, unless a side would then exceed the maximum.
_DPI = 144
_MAX_PIXELS = 2_000


@dataclass(frozen=True, slots=True)
class Section:
    """A validated ReportSection of bounded size."""

    plugin: str
    title: str
    text: str
    table: Table
    png: str  # base64; empty without a figure


@dataclass(frozen=True, slots=True)
class Collected:
    sections: tuple[Section, ...]
    remarks: tuple[str, ...]
    errors: tuple[str, ...] = ()  # the remarks about exceptions


def check_plugins(modules: Sequence[str]) -> None:
    """Raises UsageError if a module is not a valid plugin, so that a typing error is reported before Spark starts."""
    if modules:
        load_plugins(modules, installed=False)


def collect(tables: Mapping[str, DataFrame], modules: Sequence[str] = ()) -> Collected:
    """Calls the hook of the installed plugins and of `modules`, in the order of their names."""
    sections: list[Section] = []
    remarks: list[str] = []
    surplus: list[str] = []

    def call(hook: pluggy.HookImpl) -> Sequence[object]:
        offers: list[object] = []
        with blame(hook):
            offers += _call(hook, tables)
        return offers

    blame = partial(_as_remark, outcome="added no section", remarks=remarks)
    offered = HookCall(call, blame, {"tables": dict(tables)}).run(_hook(modules, remarks))
    for hook, pairs in groupby(offered, key=lambda pair: pair[0]):
        offers = [offer for _, offer in pairs]
        room = MAX_SECTIONS - len(sections)
        for number, offer in enumerate(offers[:room], 1):
            with _as_remark(hook, f"could not add its section {number}", remarks):
                sections.append(_section(hook.plugin_name, offer))
        if len(offers) > room:
            surplus.append(
                f"the plugin {hook.plugin_name} could not add {len(offers) - room} of its sections: "
                f"a report has at most {MAX_SECTIONS} from plugins"
            )
    return Collected(tuple(sections), (*remarks, *surplus), tuple(remarks))


def _hook(modules: Sequence[str], remarks: list[str]) -> pluggy.HookCaller:
    manager = new_manager()
    for source in third_party_sources(modules):
        try:
            register(manager, source)
        except UsageError as error:
            remarks.append(f"{error.what}; the report has no section from it")
            if manager.has_plugin(source.name):
                manager.unregister(name=source.name)
    return manager.hook.kcontroller_report_sections


@contextmanager
def _as_remark(hook: pluggy.HookImpl, outcome: str, remarks: list[str]) -> Iterator[None]:
    try:
        yield
    except INTERRUPTS:
        raise
    except BaseException as error:  # noqa: BLE001  # plugin code may raise anything
        where = error_location(getattr(hook.plugin, "__name__", ""), error)
        what = shorten(format_exception(error).partition("\\x0a")[0], 300)  # Spark appends the query plan
        remarks.append(f"the plugin {hook.plugin_name} {outcome}: {what}{f' ({where})' if where else ''}")


def _call(hook: pluggy.HookImpl, tables: Mapping[str, DataFrame]) -> Sequence[object]:
    result = hook.function(*(dict(tables) for _ in hook.argnames))
    if not isinstance(result, (list, tuple, Iterator)):
        raise TypeError(f"kcontroller_report_sections must return a list of ReportSection, not {_kind(result)}")
    return list(result)


def _section(plugin: str, offer: object) -> Section:
    if not isinstance(offer, ReportSection):
        raise TypeError(f"expected a ReportSection, not {_kind(offer)}")
    if not (_is_text(offer.title) and offer.title.strip() and _is_text(offer.text)):
        raise TypeError("`title` must be a non-empty string, and `text` a string")
    names, rows = _table(offer.table)
    shown = [row[:MAX_COLUMNS] for row in rows[:MAX_ROWS]]
    numeric = (
        all(value is None or isinstance(value, Number) for value in values) for values in zip(*shown, strict=True)
    )
    styles = ["number" if is_numeric else "" for is_numeric in numeric] or [""] * MAX_COLUMNS
    table = text_table([*map(_cell, names[:MAX_COLUMNS])], [[*map(_cell, row)] for row in shown], styles)
    cut = len(rows) > MAX_ROWS or len(names) > MAX_COLUMNS
    return Section(
        plugin=plugin,
        title=shorten(offer.title, _MAX_CELL_LENGTH),
        text=" ".join(offer.text.split()),
        table=replace(table, note="The table has more rows or columns than are shown." if cut else ""),
        png="" if offer.figure is None else _png(offer.figure),
    )


def _table(table: Any) -> tuple[Sequence[object], list[tuple[object, ...]]]:
    """Returns the column names and the first rows, with one more row than is shown if there is one."""
    if table is None:
        return [], []
    if isinstance(table, DataFrame):
        return list(table.columns), [tuple(row) for row in table.take(MAX_ROWS + 1)]
    if isinstance(table, (list, tuple)):
        rows = [row.asDict() if isinstance(row, Row) else row for row in table[: MAX_ROWS + 1]]
        if all(isinstance(row, Mapping) for row in rows):
            names = list(dict.fromkeys(name for row in rows for name in row))
            return names, [tuple(row.get(name) for name in names) for row in rows]
    raise TypeError("`table` must be a Spark DataFrame, or a list of rows that each map column names to values")


def _cell(value: object) -> str:
    if isinstance(value, float):
        value = f"{value:.6g}" if abs(value) < 100_000 else f"{value:.0f}"
    return "" if value is None else shorten(f"{value!s}", _MAX_CELL_LENGTH)


def _png(figure: object) -> str:
    """Returns the figure as a base64 PNG. Unlike SVG, that format cannot hold scripts or links."""
    if not isinstance(figure, Figure):
        raise TypeError(f"`figure` must be a matplotlib Figure, not {_kind(figure)}")
    file = io.BytesIO()
    dpi = min(_DPI, _MAX_PIXELS / max(figure.get_size_inches()))
    figure.savefig(file, format="png", dpi=dpi, metadata={"Software": None})
    if file.tell() > _MAX_PNG_BYTES:
        raise ValueError(f"`figure` takes {file.tell():,} bytes as a PNG, and the limit is {_MAX_PNG_BYTES:,}")
    return base64.b64encode(file.getvalue()).decode()


def _is_text(value: object) -> bool:
    return isinstance(value, str)


def _kind(value: object) -> str:
    return "None" if value is None else type(value).__name__
