"""Notes a plugin's methods that look like part of its interface, but that nothing calls."""

from __future__ import annotations

from collections.abc import Iterator
from functools import wraps
from types import FunctionType
from typing import Any

from pytest_kcontroller.model.declared import class_attributes
from pytest_kcontroller.runtime.own_rule import METHOD

_OF_STRATEGY = {"check": f"name it `{METHOD}` if it is your own rule"}
_OF_SELECTOR = _OF_STRATEGY | {"allows": "only a RankingStrategy has it, so put the condition into `rank` or `select`"}


class UncalledMethods:
    """Wraps the methods in the plugin's class for good, so only a contract's worker process may use this."""

    def __init__(self, cls: type, *, is_selector: bool) -> None:
        self._hints: dict[str, str] = {}
        attributes = class_attributes(cls.__mro__)
        for name, hint in (_OF_SELECTOR if is_selector else _OF_STRATEGY).items():
            method = attributes.get(name)
            has_alias = sum(value is method for value in attributes.values()) > 1
            if isinstance(method, FunctionType | staticmethod | classmethod) and not has_alias:
                self._hints[name] = hint
                owner = next(base for base in cls.__mro__ if name in vars(base))
                setattr(owner, name, self._wrap(name, method))

    def _wrap(self, name: str, method: Any) -> Any:
        if isinstance(method, staticmethod | classmethod):
            return type(method)(self._wrap(name, method.__func__))

        @wraps(method)
        def call(*args: Any, **kwargs: Any) -> Any:
            self._hints.pop(name, None)
            return method(*args, **kwargs)

        return call

    def notes(self) -> Iterator[str]:
        for name, hint in self._hints.items():
            yield f"nothing called the method `{name}` during the contract; {hint}"
