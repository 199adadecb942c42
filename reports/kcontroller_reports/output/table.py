"""The one table type of a report. The page, the Markdown, summary.json and its schema are all derived from it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_reports.formatting import shorten
from pytest_kcontroller.utils.wording import pluralize

_CELL_LENGTH = 1_000


@dataclass(frozen=True, slots=True)
class Cell:
    """`text` is not escaped. `style` has CSS classes, and `href` is an anchor of the page or an http(s) URL."""

    text: str
    style: str = ""
    href: str | None = None
    subject: tuple[str, str] | None = None  # the category and name whose description the page shows on hover


def count(number: int | None) -> str:
    return "" if number is None else f"{number:,}"


def nonzero(number: int | None) -> str:
    return count(number or None)


def text(value: object) -> str:
    return "" if value is None else str(value)


@dataclass(frozen=True, slots=True)
class Column:
    """A column is displayed if it has a `title`, and is in summary.json if it has a `key`.

    Its value is the row's attribute `key`, unless `value` computes it from the row. The schema takes the type from
    that attribute or from the return annotation of `value`, unless `type` gives it.
    """

    title: str = ""
    key: str = ""
    show: Callable[[Any], str | Cell] = text
    style: str = ""
    value: Callable[[Any], Any] | None = None
    type: Any = None
    description: str = ""
    required: bool = True  # False if the summary.json of an earlier release lacks the key

    @property
    def numeric(self) -> bool:
        return "number" in self.style.split()

    def of(self, row: Any) -> Any:
        return self.value(row) if self.value else getattr(row, self.key)

    def cell(self, row: Any) -> Cell:
        shown = self.show(self.of(row))
        cell = shown if isinstance(shown, Cell) else Cell(shown)
        return replace(cell, text=shorten(cell.text, _CELL_LENGTH), style=f"{self.style} {cell.style}".strip())


def number(title: str, key: str, show: Callable[[Any], str | Cell] = count, style: str = "", **more: Any) -> Column:
    """Returns a right-aligned column."""
    return Column(title, key, show, f"number {style}".strip(), **more)


def shown(title: str, show: Callable[[Any], object], style: str = "") -> Column:
    """Returns a column that is only displayed. `show` takes the whole row."""
    return Column(title, show=lambda value: value if isinstance(value, Cell) else text(value), style=style, value=show)


def stored(*keys: str, required: bool = True) -> list[Column]:
    """Returns columns that are only in summary.json."""
    return [Column(key=key, required=required) for key in keys]


@dataclass(frozen=True, slots=True)
class Grid:
    """The displayed part of a table. `footer` reports what is left out."""

    columns: Sequence[Column]
    rows: Sequence[Sequence[Cell]]
    footer: str


@dataclass(frozen=True, slots=True)
class Table:
    """Rows of one type, the most important first. `headline` sums them up while the table is folded."""

    title: str
    columns: Sequence[Column]
    rows: Sequence[Any] = ()
    note: str = ""
    headline: str = ""
    key: str = ""  # in summary.json
    row_type: Any = None  # for the schema
    source: str = "summary.json"  # the file that has every row, if one does
    omitted: int = 0  # the number of further rows
    sparse: bool = True  # whether a column without any text is left out
    warns: Callable[[Any], object] = lambda row: False  # whether a row shows a problem

    def cut(self, limit: int) -> Table:
        """Keeps every row that warns, and fills up to `limit` rows with others."""
        ordered = self._warnings_first()
        kept = max(limit, self._count_warnings(ordered))
        return replace(self, rows=ordered[:kept], omitted=self.omitted + len(ordered[kept:]))

    def _warnings_first(self) -> list[Any]:
        return sorted(self.rows, key=lambda row: not self.warns(row))

    def _count_warnings(self, rows: Sequence[Any]) -> int:
        return sum(bool(self.warns(row)) for row in rows)

    def grid(self, limit: int) -> Grid:
        """Displays at most `limit` rows. Those that warn are the last to go, and the footer counts them."""
        ordered = self._warnings_first() if len(self.rows) > limit else self.rows
        rows = ordered[:limit]
        filled = [(column, [column.cell(row) for row in rows]) for column in self.columns if column.title]
        filled = [(column, cells) for column, cells in filled if not self.sparse or any(cell.text for cell in cells)]
        more = len(self.rows) - len(rows) + self.omitted
        footer = f"Not shown: {pluralize(more, 'more row')}{f', in {self.source}' if self.source else ''}."
        if hidden := self._count_warnings(ordered[limit:]):
            footer += f" They include {pluralize(hidden, 'warning')}."
        return Grid(
            [column for column, _ in filled],
            [*zip(*(cells for _, cells in filled), strict=True)],
            footer if more else "",
        )

    def record(self, row: Any) -> dict[str, Any]:
        """Returns a row as an object of summary.json."""
        return {column.key: column.of(row) for column in self.columns if column.key}


def text_table(names: Sequence[str], rows: Sequence[Sequence[str]], styles: Sequence[str]) -> Table:
    """Returns a table of cells that are already formatted."""

    def column(index: int) -> Column:
        return shown(names[index] or " ", lambda row: row[index], styles[index])

    return Table("", [column(index) for index in range(len(names))], rows, source="", sparse=False)
