"""Which plugin gets a name that two provide. A built-in one always yields, so a release may add any name."""

from collections.abc import Callable, Sequence
from typing import Any

from pytest_kcontroller.runtime.loading import BUILTIN_PREFIXES


def is_builtin(plugin: str) -> bool:
    """Whether the plugin or module with this name ships with the package."""
    return plugin.startswith(BUILTIN_PREFIXES)


def without_replaced(offered: Sequence[tuple[str, Any]], name_of: Callable[[Any], object]) -> list[tuple[str, Any]]:
    """Returns the (plugin, object) pairs, without the built-in objects whose names another plugin provides."""
    taken = [name_of(offer) for plugin, offer in offered if not is_builtin(plugin)]
    return [(plugin, offer) for plugin, offer in offered if not is_builtin(plugin) or name_of(offer) not in taken]
