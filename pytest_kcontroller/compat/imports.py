"""Resolves the former names of `aliases`. A former name gives the same object as the current one, without a warning."""

from __future__ import annotations

import functools
import importlib
import importlib.util
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any, TypeVar, cast

from pytest_kcontroller.compat.aliases import ATTRIBUTES, MODULES, NAMES

C = TypeVar("C", bound=type)
F = TypeVar("F", bound=Callable[..., Any])
_MISSING = object()


def _current_module(name: str) -> str | None:
    """Returns where this module, or the nearest package around it, has moved, or None if it has not."""
    moved = name
    while moved and moved not in MODULES:
        moved = moved.rpartition(".")[0]
    return MODULES[moved] + name.removeprefix(moved) if moved else None


class _MovedModules:
    """An import finder and loader for `MODULES`."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        current = _current_module(name)
        if current is None or (spec := importlib.util.find_spec(current)) is None:
            return None
        loader: Any = self
        is_package = spec.submodule_search_locations is not None
        return ModuleSpec(name, loader, origin=spec.origin, loader_state=spec, is_package=is_package)

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        """Puts the current module into `sys.modules`, which the import system returns instead of the placeholder."""
        assert module.__spec__ is not None
        sys.modules[module.__name__] = importlib.import_module(module.__spec__.loader_state.name)

    def get_code(self, name: str) -> CodeType | None:
        """Returns the current module's code, for `python -m FORMER_NAME`."""
        spec: Any = self.find_spec(name)
        code: CodeType | None = spec.loader_state.loader.get_code(spec.loader_state.name)
        return code


def add_moved_modules() -> None:
    """Installs the import finder, first: the standard one would load a submodule of a moved package a second time."""
    sys.meta_path.insert(0, _MovedModules())


def add_former_names(module: str) -> None:
    """Gives this module a `__getattr__` for its entries of `NAMES`."""

    def former(name: str) -> object:
        if (current := NAMES.get(f"{module}:{name}")) is None:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        home, _, attribute = current.partition(":")
        return getattr(importlib.import_module(home), attribute)

    vars(sys.modules[module])["__getattr__"] = former


def former_names(owner: str) -> dict[str, str]:
    """Returns the entries of `ATTRIBUTES` for the class or function with this name, as former name -> current name."""
    prefix = f"{owner}."
    return {former.removeprefix(prefix): current for former, current in ATTRIBUTES.items() if former.startswith(prefix)}


def with_former_keywords(function: F, owner: str = "") -> F:
    """Makes a function accept the former names of its parameters.

    A former name wins over the current one, because `dataclasses.replace` passes the current one with the old value.
    """
    renamed = former_names(owner or function.__name__)

    @functools.wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        for former, current in renamed.items():
            if former in keywords:
                keywords[current] = keywords.pop(former)
        return function(*arguments, **keywords)

    return cast(F, call)


def with_former_names(cls: C) -> C:
    """Gives this class its entries of `ATTRIBUTES`. A subclass may override either name; both then give the override.

    The constructor of a dataclass accepts the former names of its fields.
    """
    pairs = list(former_names(cls.__name__).items())
    if any(current in getattr(cls, "__dataclass_fields__", ()) for _, current in pairs):
        setattr(cls, "__init__", with_former_keywords(vars(cls)["__init__"], cls.__name__))  # noqa: B010
    own_hook = vars(cls).get("__init_subclass__")

    def init_subclass(subclass: type, /, **options: Any) -> None:
        _mirror(subclass, pairs)
        hook: Any = own_hook.__get__(None, subclass) if own_hook else super(cls, subclass).__init_subclass__  # type: ignore[arg-type]
        hook(**options)

    _mirror(cls, pairs)
    setattr(cls, "__init_subclass__", classmethod(init_subclass))  # noqa: B010 (type checkers reject the assignment)
    return cls


def _mirror(cls: type, pairs: list[tuple[str, str]]) -> None:
    """Binds both names of each pair to the nearest definition of either, so that `super()` works with both."""
    namespaces = [vars(base) for base in cls.__mro__]
    for former, current in pairs:
        definitions = [names[name] for names in namespaces for name in (current, former) if name in names]
        if not definitions:  # an instance attribute
            setattr(cls, former, _Forward(current))
        elif not isinstance(definitions[0], _Forward):
            for name in (former, current):
                nearest = next((names[name] for names in namespaces if name in names), _MISSING)
                # A copy of an inherited definition would hide the override in a later base of a subclass.
                if nearest is not definitions[0]:
                    setattr(cls, name, definitions[0])


class _Forward:
    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> object:
        return self if instance is None else getattr(instance, self._name)

    def __set__(self, instance: object, value: object) -> None:
        setattr(instance, self._name, value)
