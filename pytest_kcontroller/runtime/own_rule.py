"""Applies a plugin's own rule: its method `kcontroller_check`, which gets the input and the result of a call."""

import sys
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pytest_kcontroller.model.election import PartitionView
from pytest_kcontroller.model.results import from_numpy
from pytest_kcontroller.runtime.plugin_guard import CallAborted, CallTimeoutError, call_with_timeout
from pytest_kcontroller.runtime.scale import scale_timeout
from pytest_kcontroller.runtime.tracebacks import format_traceback
from pytest_kcontroller.utils.declared import declared_attribute
from pytest_kcontroller.utils.text import safe_repr

METHOD = "kcontroller_check"
OWN_RULE = "own-rule"
LIMIT_S = 5.0
"""The real time for one batch of results. It is independent of `plugin_limit_s`."""


class Ruling(NamedTuple):
    """`problem` is empty if the rule holds. Unless `decided`, it says why the rule gave no verdict."""

    problem: str = ""
    traceback: str = ""
    decided: bool = True
    timeout_s: float = 0.0


_HOLDS = Ruling()


def has_own_rule(plugin: object) -> bool:
    return declared_attribute(plugin, METHOD) is not None


class OwnRule:
    """The rule of one plugin object. After a timeout, the rule is not called again."""

    def __init__(self, plugin: object) -> None:
        self._check: Callable[..., object] = getattr(plugin, METHOD)
        self._view_of = declared_attribute(plugin, "_kcontroller_view")  # of a RankingSelector
        self._disabled: Ruling | None = None
        if sys.flags.optimize:
            self._disabled = Ruling(f"Python runs with -O, which removes the assertions of {METHOD}", decided=False)

    def apply(self, calls: Sequence[Sequence[object]]) -> list[Ruling]:
        """Returns one ruling for each list of arguments."""
        rulings: list[Ruling] = []

        def apply_all() -> None:
            for arguments in calls:
                rulings.append(self._apply(arguments))

        if calls and self._disabled is None:
            try:
                call_with_timeout(scale_timeout(LIMIT_S), apply_all)
            except CallTimeoutError as timeout:
                self._disabled = Ruling(f"{METHOD}: {timeout}", timeout.stack, decided=False, timeout_s=timeout.limit_s)
        finished = rulings[:]  # an abandoned call may still append
        if self._disabled is not None:
            finished += [self._disabled] * (len(calls) - len(finished))
        return finished

    def apply_unguarded(self, arguments: Sequence[object]) -> Ruling:
        """Returns one ruling without a timeout, for a process that its parent watches."""
        return self._disabled or self._apply(arguments)

    def _apply(self, arguments: Sequence[object]) -> Ruling:
        if callable(self._view_of) and isinstance(arguments[0], PartitionView):
            view, reason, choice = arguments
            arguments = self._view_of(view, reason), reason, choice
        try:
            result = from_numpy(self._check(*arguments))
        except _assertion_errors() as error:
            message = safe_repr(error, _first_line)
            return Ruling(message or f"an assertion of {METHOD} failed", format_traceback(error))
        except CallAborted:
            raise
        except BaseException as error:  # noqa: BLE001 - a plugin may raise anything
            return Ruling(f"{METHOD} raised {safe_repr(error)}", format_traceback(error), decided=False)
        if result is None or result is True:
            return _HOLDS
        if result is False:
            return Ruling(f"{METHOD} returned False")
        return Ruling(f"{METHOD} returned {safe_repr(result)}; use assert, or return True or False", decided=False)


def _assertion_errors() -> tuple[type[BaseException], ...]:
    """Includes the exception of `pytest.fail`. A node does not import pytest unless the plugin does."""
    pytest = sys.modules.get("pytest")
    return (AssertionError,) if pytest is None else (AssertionError, pytest.fail.Exception)


def _first_line(error: object) -> str:
    """pytest adds the operands of an assertion below its message."""
    return str(error).partition("\n")[0]
