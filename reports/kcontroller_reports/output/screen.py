"""Fits text on one terminal screen: the most important blocks are kept, and the last line names the rest."""

import math
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kcontroller_reports.formatting import shorten, shorten_words
from kcontroller_reports.output.table import Table
from pytest_kcontroller.utils.text import MAX_LENGTH, printable

FAILURES = "failures"
"""The topic that the last line names first."""
_NAME_STYLES = frozenset(("first", "name", "soft"))


@dataclass(frozen=True, slots=True)
class Block:
    """Lines that are shown together or not at all. A lower `rank` is more important.

    A block is left out if a more important block with the same `topic` is, so that a list has no gaps. A block that
    `continues` the previous one is left out with it.
    """

    rank: int
    topic: str
    lines: Sequence[str]
    continues: bool = False


def fit(blocks: Sequence[Block], *, width: int, height: int, omitted: Sequence[str], totals: Mapping[str, int]) -> str:
    """Returns the blocks that fit, in the given order. `omitted` has topics that are already incomplete.

    `totals` has the number of items of each topic that has one block per item.
    """

    def name(topic: str) -> str:
        total = totals.get(topic)
        shown = sum(blocks[index].topic == topic for index in kept)
        return f"{topic} ({total - shown} of {total} not shown)" if total else topic

    def rows(block: Block) -> int:
        return sum(max(1, math.ceil(len(_safe(line)) / width)) for line in block.lines)

    complete = not omitted and sum(map(rows, blocks)) <= height
    room = height if complete else height - 1
    kept: set[int] = set()
    cut: list[str] = []
    for index, block in sorted(enumerate(blocks), key=lambda entry: entry[1].rank):
        if block.continues and index - 1 not in kept:
            cut += [block.topic] if block.topic in totals else []
            continue
        if block.topic not in cut and rows(block) <= room:
            room -= rows(block)
            kept.add(index)
        elif block.lines:
            cut.append(block.topic)
    lines = [_safe(line) for index, block in enumerate(blocks) if index in kept for line in block.lines]
    if not complete:
        topics = sorted(dict.fromkeys((*cut, *omitted)), key=lambda topic: topic != FAILURES)  # the line may be cut
        lines += wrap(f"More in report.html: {', '.join(map(name, topics))}", width, most=1)
    return "\n".join(lines)


def wrap(text: str, width: int, indent: int = 2, most: int = 2) -> list[str]:
    """Wraps text to at most `most` lines, and cuts the rest."""
    lines = textwrap.wrap(
        _safe(text)[: (most + 1) * width],
        width,
        subsequent_indent=" " * indent,
        break_long_words=False,
        break_on_hyphens=False,
    )
    if len(lines) > most:
        lines[most - 1 :] = [f"{lines[most - 1]} {lines[most].lstrip()}"]
    return [shorten_words(line, width) for line in lines]


def table(content: Table, width: int, without: str = "") -> list[list[str]]:
    """Returns the lines of the titles and of each row, without the column that has this title. Only names are shortened.

    If aligned columns are too wide, there are no titles, and each row is a wrapped list of its cells.
    """
    grid = content.grid(len(content.rows))
    kept = [(index, column) for index, column in enumerate(grid.columns) if column.title != without]
    columns = []
    for index, column in kept:
        is_name = bool(_NAME_STYLES.intersection(column.style.split()))
        texts = [column.title, *(shorten(row[index].text, 50 if is_name else MAX_LENGTH) for row in grid.rows)]
        align = str.rjust if column.numeric else str.ljust
        columns.append([align(text, max(map(len, texts))) for text in texts])
    rows = list(zip(*columns, strict=True))
    aligned = [f"  {'  '.join(row)}".rstrip() for row in rows]
    if all(len(line) <= width for line in aligned):
        return [[line] for line in aligned]
    return [[], *(wrap(_as_list(rows[0], row), width, indent=5, most=4) for row in rows[1:])]


def _as_list(titles: Sequence[str], cells: Sequence[str]) -> str:
    name, *others = map(str.strip, cells)
    labelled = [f"{title.strip()}: {cell}" for title, cell in zip(titles[1:], others, strict=True) if cell]
    return "  " + " · ".join([name, *labelled])


def _safe(line: str) -> str:
    return printable(line, longest=10 * MAX_LENGTH)
