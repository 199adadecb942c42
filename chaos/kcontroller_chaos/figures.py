"""Declares a figure: a number that each run measures, and that `compare` and the report show.

A plugin returns its figures from the hook `kcontroller_figures`. The built-in ones are in `evaluation.figures`.
"""

from collections.abc import Callable
from dataclasses import dataclass

from kcontroller_chaos.history.read import History

__all__ = ["Figure"]


@dataclass(frozen=True, slots=True)
class Figure:
    """Describes one key of `figures` in verdicts.json."""

    name: str
    """The key: up to 64 lowercase letters, digits and underscores, beginning with a letter."""
    label: str
    """The name for people. It is shown as plain text."""
    unit: str
    """The unit of the values, such as `ms`. It may be empty."""
    lower_is_better: bool = True
    """The direction that counts as a win."""
    measure: Callable[[History], float | None] | None = None
    """Returns the value of a run, or None if the run cannot measure it. It must depend on the history alone.

    A plugin's figure must have one. If it raises, times out or returns anything but a finite number or None, the figure
    is unmeasured and the run gets a note.
    """
