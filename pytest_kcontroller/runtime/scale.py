"""The one factor by which time limits are stretched on a slow machine."""

from __future__ import annotations

import os

from pytest_kcontroller.errors import UsageError

VARIABLE = "KC_TIMEOUT_SCALE"


def scale_timeout(seconds: float) -> float:
    """A limit of real time times $KC_TIMEOUT_SCALE (default 1), also where time is simulated. Raises UsageError."""
    text = os.environ.get(VARIABLE) or "1"
    try:
        factor = float(text)
    except ValueError:
        factor = 0.0
    if not 0 < factor < 1000:
        raise UsageError(f"{text!r} is not a number above 0", where=f"${VARIABLE}")
    return seconds * factor


def try_scale_timeout(seconds: float) -> float:
    """The same where an error would pass for a plugin's, or reach nobody: a wrong factor is told when a run starts."""
    try:
        return scale_timeout(seconds)
    except UsageError:
        return seconds
