"""Former names of faults and modes."""

from __future__ import annotations

import tomllib
from collections.abc import Collection
from typing import Any

FAULTS = {
    "kill:sigkill": "kill",
    "kill:sigterm": "graceful_stop",
}
"""Former KIND:MODE -> current KIND or KIND:MODE."""


def current_fault(name: str) -> str:
    """Returns the current spelling of a fault name, KIND or KIND:MODE."""
    return FAULTS.get(name, name)


def current_faults(names: str) -> str:
    """Returns the current spelling of a comma-separated list of faults, as `--noop-fault` takes it."""
    return ",".join(map(current_fault, names.split(",")))


def former_modes(kind: str) -> dict[str, str]:
    """Maps each former mode of this fault kind to its current KIND or KIND:MODE."""
    return {old.partition(":")[2]: new for old, new in FAULTS.items() if old.startswith(f"{kind}:")}


def with_current_expected(table: dict[str, Any]) -> dict[str, Any]:
    """Extends an `[[expected]]` entry for `kill` to `graceful_stop`, if the campaign file uses `kill:sigterm`."""
    try:
        more = [
            {**entry, "faults": ["graceful_stop" if kind == "kill" else kind for kind in entry["faults"]]}
            for entry in table.get("expected", ())
            if _uses_sigterm(table) and "kill" in entry.get("faults", ())
        ]
    except (AttributeError, TypeError):  # an invalid file: its reader names the line
        return table
    return {**table, "expected": [*table["expected"], *more]} if more else table


def current_noop(names: str | None, campaign_text: str, faults: Collection[str]) -> str | None:
    """Extends `--noop-fault kill` to `graceful_stop`, if the campaign's `faults` use `kill:sigterm`."""
    if names is None or "kill" not in names.split(",") or not _uses_sigterm(tomllib.loads(campaign_text)):
        return names
    return ",".join([*(name for name in names.split(",") if name != "kill" or name in faults), "graceful_stop"])


def _uses_sigterm(table: dict[str, Any]) -> bool:
    scheduled = [f"{fault.get('kind')}:{fault.get('mode')}" for fault in table.get("faults", ())]
    return "kill:sigterm" in (*scheduled, *table.get("generator", {}).get("faults", ()))
