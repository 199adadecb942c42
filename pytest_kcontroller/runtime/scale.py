"""Scales timeouts by `$KC_TIMEOUT_SCALE`, for slow machines."""

import os

from pytest_kcontroller.errors import UsageError

VARIABLE = "KC_TIMEOUT_SCALE"


def scale_timeout(seconds: float) -> float:
    """Scales a wall-clock timeout, even in simulation. The default factor is 1. Raises UsageError if it is invalid."""
    text = os.environ.get(VARIABLE) or "1"
    try:
        factor = float(text)
    except ValueError:
        factor = 0.0
    if not 0 < factor < 1000:
        raise UsageError(f"{text!r} is not a number above 0 and below 1000", where=f"${VARIABLE}")
    return seconds * factor


def try_scale_timeout(seconds: float) -> float:
    """Like `scale_timeout`, but ignores an invalid factor, which is reported when a run starts.

    Use it where the error would be blamed on a plugin or could not be reported.
    """
    try:
        return scale_timeout(seconds)
    except UsageError:
        return seconds
