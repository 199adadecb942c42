"""The public Python names: listing them, finding them again, and comparing their signatures.

An entry is `MODULE`, `MODULE:NAME` or `MODULE:CLASS.MEMBER`, followed by a signature if it is callable.
"""

from __future__ import annotations

import dataclasses
import importlib
import importlib.util
import inspect
import re
from collections.abc import Iterator
from functools import cache
from inspect import Parameter, Signature
from pathlib import Path

from pytest_kcontroller import model
from pytest_kcontroller.compat import aliases
from pytest_kcontroller.compat.imports import former_names

ROOT = Path(__file__).parents[3]
OURS = ("pytest_kcontroller", "kcontroller_chaos", "kcontroller_plugins", "kcontroller_reports")
MODULES = (
    "pytest_kcontroller",
    "pytest_kcontroller.cluster.capabilities",
    "pytest_kcontroller.cluster.contract",
    "pytest_kcontroller.errors",
    "pytest_kcontroller.hookspecs",
    "pytest_kcontroller.model",
    *(f"pytest_kcontroller.model.{name}" for name in model.__all__),
    "pytest_kcontroller.seams",
    "pytest_kcontroller.testing",
    "pytest_kcontroller.wire.messages",
    "pytest_kcontroller.zookeeper.session",
    "pytest_kcontroller.zookeeper.znodes",
    "kcontroller_chaos.checking",
    "kcontroller_chaos.faults",
    "kcontroller_chaos.effects",
    "kcontroller_chaos.feed",
    "kcontroller_chaos.history",
    "kcontroller_chaos.injection",
    "kcontroller_chaos.invariants",
    "kcontroller_chaos.figures",
    "kcontroller_chaos.workloads",
    "kcontroller_chaos.search",
    "kcontroller_chaos.znode_invariants",
    "kcontroller_plugins",
    "kcontroller_reports",
)
"""The names in their `__all__` are public."""
SINGLE = (
    "pytest_kcontroller.cluster.base:ClusterSettings",
    "pytest_kcontroller.cluster.base:ObservedCluster",
    "pytest_kcontroller.infra.toxiproxy.__main__",
    "pytest_kcontroller.fixtures.cluster.kcluster:KCluster",
    "pytest_kcontroller.fixtures.zk.zookeeper:TestZooKeeper",
    "pytest_kcontroller.kcluster:KCluster",
    "pytest_kcontroller.node.__main__",
    "pytest_kcontroller.runtime.seams:Mutant",
    "pytest_kcontroller.zookeeper_fixture:TestZooKeeper",
)
"""Only their existence is pinned."""
RETURNED = ("pytest_kcontroller.fixtures.cluster.chaos:InjectedFault", "pytest_kcontroller.fixtures.cluster.net:Net")
"""Classes that a test receives from a fixture's methods."""

_POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
_VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
_NOT_CALLABLE = object()


def entries() -> Iterator[str]:
    yield from (*SINGLE, *aliases.MODULES, *aliases.NAMES)
    for path in RETURNED:
        yield from _entries_of(path)
    for name in MODULES:
        yield name
        for own in importlib.import_module(name).__all__:
            if f"{name}.{own}" not in MODULES:
                yield from _entries_of(f"{name}:{own}")


def _entries_of(path: str) -> Iterator[str]:
    """Of a fixture's class only the documented members are public, and its constructor is not."""
    value = resolve(path)
    if not inspect.isclass(value):
        yield path + signature_of(value)
        return
    of_fixture = path.startswith("pytest_kcontroller:") or path in RETURNED
    yield path + ("" if of_fixture else signature_of(value))
    fields = {field.name for field in dataclasses.fields(value)} if dataclasses.is_dataclass(value) else set()
    for name in _members(value):
        if name in _documented() if of_fixture else name not in fields:  # the constructor pins the fields
            yield f"{path}.{name}{signature_of(resolve(f'{path}.{name}'))}"


@cache
def _documented() -> frozenset[str]:
    pages = [ROOT / "README.md", *(ROOT / "docs").glob("[123]-*/*.md")]  # the internals promise no member
    text = "\n".join(page.read_text() for page in pages)
    return frozenset(re.findall(r"[`.](\w+)", text))


@cache
def _members(cls: type) -> frozenset[str]:
    """Methods, class attributes, and what a constructor assigns to `self`; without those of other packages' classes."""
    names = set()
    for base in cls.__mro__:
        if base.__module__.startswith(OURS):
            names |= {*vars(base), *inspect.get_annotations(base)}
            if (
                inspect.isfunction(init := vars(base).get("__init__"))
                and Path(inspect.unwrap(init).__code__.co_filename).is_file()
            ):
                names |= set(re.findall(r"\bself\.(\w+)(?=[\w., ]*(?::[^=\n]+)? = )", inspect.getsource(init)))
    return frozenset(name for name in names if not name.startswith("_"))


def resolve(path: str) -> object:
    """Looks it up as a program does, so through aliases too. Raises ImportError or AttributeError."""
    module, _, names = path.partition(":")
    if module.endswith(".__main__"):  # importing it may run it
        if (spec := importlib.util.find_spec(module)) is None:
            raise ImportError(module)
        return spec
    value: object = importlib.import_module(module)
    for name in filter(None, names.split(".")):
        if inspect.isclass(value) and not hasattr(value, name) and name in _members(value):
            return _NOT_CALLABLE
        value = getattr(value, name)
    return value


def signature_of(value: object) -> str:
    """Without annotations, with `...` for a default that is not a simple literal. Empty if it is not a callable of ours."""
    if not (inspect.isclass(value) or inspect.isroutine(value) or hasattr(value, "cache_info")):
        return ""
    if not (getattr(value, "__module__", None) or "").startswith(OURS):
        return ""
    if inspect.isclass(value) and not (
        inspect.isfunction(value.__init__) and value.__init__.__module__.startswith(OURS)
    ):
        return ""
    parameters = []
    for one in inspect.signature(value).parameters.values():
        literal = one.default is one.empty or type(one.default) in (type(None), bool, int, float, str)
        parameters.append(one.replace(annotation=one.empty, default=one.default if literal else ...))
    text = str(Signature(parameters)).replace("=Ellipsis", "=...")
    return f"{text} async" if inspect.iscoroutinefunction(value) else text


def problem(entry: str) -> str | None:
    """Why a program that relies on this entry would fail now; None if it works."""
    path, bracket, rest = entry.partition("(")
    try:
        current = signature_of(resolve(path))
    except (ImportError, AttributeError):
        return "removed"
    for former, name in former_names(path.rpartition(":")[2]).items():  # test_aliases.py calls them by the former names
        rest = re.sub(rf"\b{former}\b", name, rest)
    if bracket and not accepts(bracket + rest, current):
        return f"is now {current or 'not callable'}"
    return None


def accepts(pinned: str, current: str) -> bool:
    """Whether every call that fits the pinned signature fits the current one, with the same defaults."""
    if not current or pinned.endswith("async") != current.endswith("async"):
        return False
    old, new = _parse(pinned), _parse(current)
    by_name, matched = {one.name: one for one in new}, set()
    for index, was in enumerate(old):
        if was.kind in _VARIADIC:
            now = next((one for one in new if one.kind is was.kind), None)
        elif was.kind in _POSITIONAL:
            now = new[index] if index < len(new) and new[index].kind in _POSITIONAL else None
        else:
            now = by_name.get(was.name)
        if now is None or was.default not in (Parameter.empty, now.default):
            return False
        by_keyword = was.kind in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
        if by_keyword and (now.name != was.name or now.kind is Parameter.POSITIONAL_ONLY):
            return False
        matched.add(now.name)
    return all(one.name in matched or one.default is not one.empty or one.kind in _VARIADIC for one in new)


def _parse(signature: str) -> list[Parameter]:
    function = eval(f"lambda {signature.removesuffix(' async')[1:-1]}: None")
    return list(inspect.signature(function).parameters.values())
