"""Tells a built-in fault in a history from a plugin's fault of the same name."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

REPLACED_BY = "replaced-by"
"""The key in the `parameters` of `fault.asked` that names the module of such a fault. No parameter has a hyphen."""


def builtin_kind(asked: Mapping[str, Any]) -> str:
    """Returns the kind of a `fault.asked` event, to compare with built-in kinds. Empty if a plugin replaced the kind."""
    return "" if REPLACED_BY in (asked.get("parameters") or ()) else str(asked["fault_kind"])
