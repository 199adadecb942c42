"""Former names of faults and modes."""

from __future__ import annotations

FAULTS = {
    "kill:sigkill": "kill",
    "kill:sigterm": "graceful_stop",
}
"""Former KIND:MODE -> current KIND or KIND:MODE."""


def current_fault(name: str) -> str:
    """The current spelling of KIND or KIND:MODE."""
    return FAULTS.get(name, name)


def current_faults(names: str) -> str:
    """The current spelling of a comma-separated list, as `--noop-fault` takes it."""
    return ",".join(map(current_fault, names.split(",")))


def former_modes(kind: str) -> dict[str, str]:
    """Former mode of this kind -> current KIND or KIND:MODE."""
    return {old.partition(":")[2]: new for old, new in FAULTS.items() if old.startswith(f"{kind}:")}
