"""Creates a built-in selector or strategy by name, for a plugin that delegates to it."""

import importlib
import pkgutil
from functools import cache
from typing import Any

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import AssignmentStrategy, LeaderSelector
from pytest_kcontroller.utils.suggestions import nearest


def builtin_selector(name: str, /, **options: Any) -> LeaderSelector:
    """Returns a built-in selector, even if a plugin has taken its name. An election reason names Kafka's rule for it."""
    selector: LeaderSelector = _find("selectors", "kcontroller_leader_selectors", name.replace("_", "-"))(**options)
    return selector


def builtin_strategy(name: str, /, **options: Any) -> AssignmentStrategy:
    """Returns a built-in strategy, such as `rack-aware`, even if a plugin has taken its name."""
    strategy: AssignmentStrategy = _find("assignments", "kcontroller_assignment_strategies", name)(**options)
    return strategy


@cache
def _find(folder: str, hook: str, name: str) -> Any:
    package = importlib.import_module(f"{__package__}.{folder}")
    classes: dict[str, Any] = {}
    for entry in pkgutil.iter_modules(package.__path__, f"{package.__name__}."):
        offered: list[Any] = getattr(importlib.import_module(entry.name), hook, list)()
        classes |= {cls.name: cls for cls in offered}
    if name not in classes:
        raise UsageError(f"{name!r} is not one of the built-in {folder}", hint=nearest(name, sorted(classes)))
    return classes[name]
