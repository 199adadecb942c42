"""Calls a hook so that each offered object, and each error, can be traced to its plugin."""

from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from functools import partial
from types import SimpleNamespace
from typing import Any

import pluggy

from pytest_kcontroller.hookspecs import PROJECT, hookimpl

Offered = list[tuple[pluggy.HookImpl, Any]]


def is_wrapper(implementation: pluggy.HookImpl) -> bool:
    return implementation.wrapper or implementation.hookwrapper


@dataclass
class HookCall:
    """`call` returns the objects of a plain implementation. `blame` handles the errors of a wrapper."""

    call: Callable[[pluggy.HookImpl], Sequence[Any]]
    blame: Callable[[pluggy.HookImpl], AbstractContextManager[None]]
    arguments: Mapping[str, object] = field(default_factory=dict)
    originals: Offered = field(default_factory=list, init=False)
    """What the plain implementations returned, before any wrapper changed it."""
    _current: Offered = field(default_factory=list, init=False)
    _error: BaseException | None = field(default=None, init=False)
    """The error that is on its way out. An outer wrapper is not to blame for it."""

    def run(self, hook: pluggy.HookCaller) -> Offered:
        """Returns the objects in the order of their plugins' names."""
        distinct: dict[object, pluggy.HookImpl] = {}
        for implementation in hook.get_hookimpls():  # a conftest.py may import the hook of a plugin that is loaded too
            distinct.setdefault(implementation.function, implementation)
        if any(map(is_wrapper, distinct.values())):
            self._run_wrapped(list(distinct.values()))
        else:
            for implementation in sorted(distinct.values(), key=lambda plain: plain.plugin_name):
                self._call_plain(implementation)
        return sorted(self._current, key=lambda pair: pair[0].plugin_name)

    def _run_wrapped(self, implementations: Sequence[pluggy.HookImpl]) -> None:
        """Lets pluggy call the implementations in their order, with an observer around each wrapper."""
        manager = pluggy.PluginManager(PROJECT)

        def add(function: Callable[[], object], **options: Any) -> None:
            manager.register(SimpleNamespace(offers=hookimpl(lambda: function(), **options)))

        for implementation in implementations:
            if is_wrapper(implementation):
                function = partial(implementation.function, *map(self.arguments.get, implementation.argnames))
                add(function, wrapper=implementation.wrapper, hookwrapper=implementation.hookwrapper)
                add(partial(self._observe, implementation), wrapper=True)
            else:
                add(partial(self._call_plain, implementation))
        manager.hook.offers()

    def _call_plain(self, implementation: pluggy.HookImpl) -> list[Any]:
        try:
            offers = list(self.call(implementation))
        except BaseException as error:
            self._error = error
            raise
        pairs = [(implementation, offer) for offer in offers]
        self.originals += pairs
        self._current += pairs
        return offers

    def _observe(self, wrapper: pluggy.HookImpl) -> Generator[None, Any, Any]:
        try:
            results = yield
            self._attribute(results, wrapper)
        except BaseException as error:
            if error is self._error:
                raise
            try:
                with self.blame(wrapper):
                    raise
            except BaseException as blamed:
                self._error = blamed
                raise
            return [[offer for _, offer in self._current]]
        return results

    def _attribute(self, results: object, wrapper: pluggy.HookImpl) -> None:
        """An object keeps the plugin that offered it, and a new one belongs to the wrapper."""
        if not isinstance(results, list | tuple) or not all(isinstance(offers, list | tuple) for offers in results):
            raise TypeError("a wrapper must return a list of lists, as in `return [*(yield), [MyClass]]`")
        owners: dict[int, list[pluggy.HookImpl]] = {}
        for owner, offer in self._current:
            owners.setdefault(id(offer), []).append(owner)
        self._current = []
        for offers in results:
            for offer in offers:
                known = owners.get(id(offer))
                self._current.append((known.pop() if known else wrapper, offer))
