"""Writes and reads comparison.json (docs/2-other-uses/comparing.md)."""

import sys
import tempfile
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from kcontroller_chaos.comparison.result import Comparison
from kcontroller_chaos.history.former import current_text
from kcontroller_chaos.history.rundir import read_json, write_json
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.shapes import (
    Shape,
    shape_of,
)

FILE = "comparison.json"
SCHEMA = 1
_FINITE = Shape("a number", (int, float, bool)).narrow(
    "a finite number", lambda value: abs(value) <= sys.float_info.max
)


def to_document(comparison: Comparison) -> dict[str, Any]:
    """Returns the contents of comparison.json. The keys that are not fields are derived, and are not read back."""
    document = {"schema": SCHEMA, **asdict(comparison), "pairs": comparison.pairs, "unsafe": comparison.unsafe}
    figures = [
        asdict(figure) | {"better": figure.better, "exception_rate": comparison.exception_rate(figure)}
        for figure in comparison.figures
    ]
    return document | {"figures": figures}


def prepare_directory(directory: Path) -> None:
    """Creates the directory. Raises UsageError if it is not writable, or its comparison.json is some other file."""
    hint = "choose another directory with --out"
    try:
        directory.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=directory).close()
    except OSError as error:
        raise UsageError(
            f"cannot write to this directory ({error.strerror})", where=str(directory), hint=hint
        ) from None
    if (directory / FILE).exists():
        try:
            read_comparison(directory / FILE)
        except UsageError as error:
            raise UsageError(f"will not be replaced: it {error.what}", where=error.where, hint=hint) from None


def write_comparison(comparison: Comparison, directory: Path) -> None:
    write_json(directory / FILE, to_document(comparison))


def read_comparison(path: Path) -> Comparison:
    """Reads a comparison.json. Raises UsageError."""
    document = read_json(path)
    if type(schema := document.get("schema")) is int and schema > SCHEMA:
        raise UsageError(f"has schema {schema}, which needs a newer pytest-kcontroller", where=str(path))
    prefix = "is not a comparison: "
    hint = "restore the file, or run kcontroller compare again"
    shape = shape_of(Comparison, number=_FINITE)
    comparison: Comparison = shape.read(document, prefix=prefix, where=str(path), hint=hint)
    for index, figure in enumerate(comparison.figures):
        has_all_values = len(figure.seeds) == len(figure.a) == len(figure.b)
        if not figure.seeds or not has_all_values:
            what = f"{prefix}`figures[{index}]` must have seeds, and a value of each variant for each"
            raise UsageError(what, where=str(path), hint=hint)
    excluded = tuple(replace(run, cause=current_text(run.cause)) for run in comparison.excluded)
    return replace(comparison, excluded=excluded)
