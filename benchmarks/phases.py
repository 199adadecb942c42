"""Attributes CPU seconds to the innermost open phase.

Functions, coroutines and generators are wrapped, not sampled. Wrap a coroutine only if it never suspends while it is
measured, or other tasks' time is attributed to it.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

OTHER = "other"
ADDITIONS = compile("n = 0\nfor i in range(10_000_000): n += 1", "additions", "exec")
"""Compiled as module-level code. Inside a function the loop would be twice as fast."""


def additions_s() -> float:
    """Returns the CPU seconds for ten million additions, as a measure of the core's current speed."""
    started = time.process_time()
    exec(ADDITIONS, {})
    return time.process_time() - started


class Phases:
    """A stack of open phases. `seconds` holds each phase's time, excluding nested phases."""

    def __init__(self) -> None:
        self.seconds: Counter[str] = Counter()
        self._open = [OTHER]
        self._since_s = time.process_time()

    def start(self) -> None:
        """Resets the counters."""
        self.seconds.clear()
        self._since_s = time.process_time()

    def stop(self) -> dict[str, float]:
        self._switch()
        return dict(self.seconds)

    @contextmanager
    def phase(self, name: str) -> Iterator[None]:
        self._switch()
        self._open.append(name)
        try:
            yield
        finally:
            self._switch()
            self._open.pop()

    def _switch(self) -> None:
        now_s = time.process_time()
        self.seconds[self._open[-1]] += now_s - self._since_s
        self._since_s = now_s

    def wrap(self, name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        """Returns a wrapper that counts `function` as the phase `name`."""
        if inspect.iscoroutinefunction(function):

            @functools.wraps(function)
            async def coroutine(*args: Any, **kwargs: Any) -> Any:
                with self.phase(name):
                    return await function(*args, **kwargs)

            return coroutine
        if inspect.isgeneratorfunction(function):

            @functools.wraps(function)
            def generator(*args: Any, **kwargs: Any) -> Iterator[Any]:
                items = function(*args, **kwargs)
                while True:
                    with self.phase(name):
                        try:
                            item = next(items)
                        except StopIteration:
                            return
                    yield item

            return generator

        @functools.wraps(function)
        def plain(*args: Any, **kwargs: Any) -> Any:
            with self.phase(name):
                return function(*args, **kwargs)

        return plain

    def wrap_all(self, functions: Mapping[str, Sequence[str]]) -> None:
        """Wraps each phase's functions, given as `module:function` or `module:Class.method`. Missing ones are skipped.

        Raises LookupError if all functions of a phase are missing, which means that the list is out of date.
        """
        for name, targets in functions.items():
            if not [target for target in targets if self._wrap_target(name, target)]:
                raise LookupError(f"no function of the phase {name!r} exists: {', '.join(targets)}")

    def _wrap_target(self, name: str, target: str) -> bool:
        module_name, _, path = target.partition(":")
        owner, _, attribute = path.rpartition(".")
        try:
            module = importlib.import_module(module_name)
            kind = getattr(module, owner) if owner else module
            old = getattr(kind, attribute)
        except ModuleNotFoundError, AttributeError:
            return False
        new = self.wrap(name, old)
        if owner:
            setattr(kind, attribute, new)
        else:
            _replace_everywhere(old, new)
        return True


def _replace_everywhere(old: object, new: object) -> None:
    """Rebinds a function in every module that imported it by name."""
    for name, module in list(sys.modules.items()):
        if name.startswith("pytest_kcontroller"):
            for attribute, value in list(vars(module).items()):
                if value is old:
                    setattr(module, attribute, new)
