"""Finds out whether a plugin's code reads an attribute. It inspects bytecode, because a plugin may have no source."""

import dis
import sys
from collections.abc import Iterable, Iterator
from functools import cached_property, partial, partialmethod
from inspect import getattr_static
from types import CodeType, FunctionType, MethodType, ModuleType

_READS = ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR")
_BY_STRING = ("getattr", "attrgetter", "methodcaller")
_NOT_THE_USERS = sys.stdlib_module_names | {"pytest_kcontroller", "kcontroller_chaos", "kcontroller_plugins"}


def reads_attribute(members: Iterable[object], name: str) -> bool:
    """Whether these members of a class, or the functions and classes that they use, read `name` of any object."""
    pending = list(members)
    seen: set[int] = set()
    while pending:
        member = pending.pop()
        if id(member) in seen:
            continue
        seen.add(id(member))
        if type(member) is FunctionType and any(_reads(code, name) for code in _with_nested(member.__code__)):
            return True
        pending += _parts(member)
    return False


def _reads(code: CodeType, name: str) -> bool:
    """A string counts also if it is only the start of the name, as in `getattr(self, f"rank_{mode}")`."""
    steps = dis.get_instructions(code) if name in code.co_names else ()
    if any(step.opname in _READS and step.argval == name for step in steps):
        return True
    strings = tuple(constant for constant in code.co_consts if isinstance(constant, str) and len(constant) > 2)
    return any(function in code.co_names for function in _BY_STRING) and name.startswith(strings)


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)


def _parts(member: object) -> list[object]:
    """Returns what a member wraps or uses."""
    if type(member) is FunctionType:
        return [*_used_globals(member), *_captured(member)]
    if isinstance(member, staticmethod | classmethod | MethodType):
        return [member.__func__]
    if isinstance(member, property):
        return [member.fget]
    if isinstance(member, cached_property | partial | partialmethod):
        return [member.func]
    return [getattr_static(member, "__wrapped__", None)]


def _used_globals(function: FunctionType) -> Iterator[object]:
    """Yields the functions that it names, also in modules, and the members of the classes that it names."""
    names = [name for code in _with_nested(function.__code__) for name in code.co_names]
    named = [function.__globals__.get(name) for name in names]
    modules = [module for module in named if isinstance(module, ModuleType)]
    named += [vars(module).get(name) for module in modules for name in names]
    for used in named:
        if isinstance(used, FunctionType | type) and str(used.__module__).partition(".")[0] not in _NOT_THE_USERS:
            yield from vars(used).values() if isinstance(used, type) else [used]


def _captured(function: FunctionType) -> Iterator[object]:
    """A decorator's result holds the decorated function in this way."""
    for cell in function.__closure__ or ():
        try:
            yield cell.cell_contents
        except ValueError:  # the variable has no value yet
            continue
