"""Calls the `measure` functions of figures. A failure leaves one figure unmeasured, and changes no verdict."""

import math
from collections.abc import Iterable
from functools import partial
from numbers import Integral, Real

from kcontroller_chaos.evaluation.documents import FigureDescription
from kcontroller_chaos.evaluation.figures import Figures
from kcontroller_chaos.figures import Figure
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import CHECK_TIMEOUT_S
from pytest_kcontroller.infra.timing import scale_timeout
from pytest_kcontroller.model.history import RunStarted
from pytest_kcontroller.model.history.codes import Note, NoteCode
from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError, call_with_timeout
from pytest_kcontroller.utils.text import safe_repr

MAX_VALUE = 1e100
"""Sums and differences of larger values could overflow."""


def measure_plugin_figures(history: History, figures: Iterable[Figure]) -> tuple[Figures, list[str]]:
    """Returns the values, and a note for each figure that failed. Each function gets its own copy of the history."""
    values: Figures = {}
    notes: list[str] = []
    for figure in figures:
        values[figure.name] = None
        if history.log_error is not None or not history.of(RunStarted):
            continue
        try:
            call = partial(_measure, figure, history.copy())
            values[figure.name], problem = call_with_timeout(scale_timeout(CHECK_TIMEOUT_S), call)
        except CallTimeoutError as timeout:
            problem = str(timeout)
        except (Exception, SystemExit) as error:  # noqa: BLE001 - a plugin's code
            problem = f"it raised {type(error).__name__}: {safe_repr(error, str)}"
        if problem:
            notes.append(Note(NoteCode.UNMEASURED_FIGURE, f"unmeasured figure {figure.name}: {problem}", [figure.name]))
    return values, notes


def _measure(figure: Figure, history: History) -> tuple[float | None, str]:
    value: object = figure.measure(history) if figure.measure else None
    if value is None:
        return None, ""
    if isinstance(value, bool) or not isinstance(value, Real) or not math.isfinite(value):
        return None, f"it returned {safe_repr(value)}, which is not a finite number"
    if abs(float(value)) > MAX_VALUE:
        return None, f"it returned {float(value):g}, which is beyond {MAX_VALUE:g}"
    number = int(value) if isinstance(value, Integral) else float(value)
    return number, ""


def describe_figure(figure: Figure) -> FigureDescription:
    return FigureDescription(
        name=figure.name, label=figure.label, unit=figure.unit, lower_is_better=figure.lower_is_better
    )
