"""Names groups of setups by the settings that they share, or that distinguish them."""

from __future__ import annotations

from collections.abc import Iterable

_BETWEEN = " · "


def shared_settings(names: Iterable[str]) -> str:
    """Returns the settings that all of these names or labels have."""
    first, *others = (name.split(_BETWEEN) for name in names)
    return _BETWEEN.join(setting for setting in first if all(setting in other for other in others))


def own_settings(name: str, others: Iterable[str]) -> str:
    """Returns the backend, and the settings that one of the `others` with this backend lacks."""
    backend, *settings = name.split(_BETWEEN)
    similar = [other for other in others if other.partition(_BETWEEN)[0] == backend]
    shared = shared_settings([name, *similar]).split(_BETWEEN)
    return _BETWEEN.join([backend, *(setting for setting in settings if setting not in shared)])
