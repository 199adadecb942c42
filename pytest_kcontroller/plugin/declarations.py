"""Finds what a selector or strategy declares without effect: attributes that nothing reads, and ignored options.

A name that the plugin's own methods read is never taken for a mistake.
"""

from __future__ import annotations

import dis
import inspect
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from types import CodeType, FunctionType

from pytest_kcontroller.model.declared import (
    class_attributes,
    declared_attribute,
    letters,
    names_read,
    names_used,
    resembled_name,
)
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.policies import POLICIES, WAIVE
from pytest_kcontroller.model.selection import LogEndsNeed, defines_preferred_leader
from pytest_kcontroller.model.text import safe_repr
from pytest_kcontroller.plugin.precedence import is_builtin
from pytest_kcontroller.runtime.own_rule import METHOD as OWN_RULE

Options = Mapping[str, object]

LOG_ENDS = "needs_log_ends"
PREFERRED = "defines_preferred_leader"
REASONS = "reasons"
_OF_SELECTOR = ("select", LOG_ENDS, PREFERRED, REASONS, OWN_RULE, WAIVE)
_OF_STRATEGY = ("assign", "assign_all", OWN_RULE, WAIVE)
_OF_CONTRACT = ("balanced", "limit_s", "may_reject", "strict_policies")
_VALID = {LOG_ENDS: (True, False, "unclean"), PREFERRED: (True, False)}
_RULE_WORDS = ("check", "rule", "valid", "verify")


def selector_notes(selector: object, options: Options) -> list[str]:
    """Returns the notes on a selector or its class, if it gets these options."""
    plugin = _Plugin(selector, _OF_SELECTOR)
    return plugin.notes("leader selector", options, _selector_problems(plugin))


def strategy_notes(strategy: object, options: Options) -> list[str]:
    """Returns the notes on a strategy or its class, if it gets these options."""
    plugin = _Plugin(strategy, _OF_STRATEGY)
    problems = (f"has `{name}`, which only a selector can declare" for name in _VALID if name in plugin.attributes)
    return plugin.notes("assignment strategy", options, iter(()) if hasattr(plugin.cls, "select") else problems)


class _Plugin:
    def __init__(self, plugin: object, known: tuple[str, ...]) -> None:
        self.plugin = plugin
        self.cls = plugin if isinstance(plugin, type) else type(plugin)
        self._known = known
        self._method = known[0]
        self._classes = [cls for cls in self.cls.__mro__[:-1] if not is_builtin(cls.__module__)]
        self.attributes = class_attributes(self._classes)
        """What the user's classes and the instance define."""
        if plugin is not self.cls:
            with suppress(AttributeError):  # an instance with slots
                self.attributes |= object.__getattribute__(plugin, "__dict__")

    @cached_property
    def read(self) -> set[str]:
        return names_read(self.cls.__mro__)

    def value(self, name: str) -> object:
        """Returns the attribute as the plugin's own code would see it, or None."""
        with suppress(Exception):  # a property may raise anything
            return declared_attribute(self.plugin, name)
        return None

    def notes(self, kind: str, options: Options, more: Iterator[str]) -> list[str]:
        problems = [*self._unread(), *self._misplaced(), *self._ignored_options(options)]
        problems += [*self._quoted_numbers(options), *more]
        return [f"the {kind} {self.value('name') or self.cls.__name__} {problem}" for problem in problems]

    def _unread(self) -> Iterator[str]:
        for name, value in sorted(self.attributes.items()):
            if name not in self._known and (hint := self._hint(name, value)) and name not in self.read:
                yield f"has `{name}`, which nothing reads; {hint}"

    def _hint(self, name: str, value: object) -> str:
        meant = self._meant(name, value)
        if meant is not None and not self._defines_both(name, meant):
            return f"did you mean `{meant}`?"
        if name in _OF_CONTRACT and name in class_attributes(self._classes):
            return "set it in the contract's test class"
        if name.startswith("kcontroller_") and not name.startswith(("kcontroller_leader", "kcontroller_assignment")):
            return f"a plugin can define `{OWN_RULE}` and `{WAIVE}`"
        return ""

    def _defines_both(self, name: str, meant: str) -> bool:
        """Whether `meant` stands beside `name`. If only a base class has it, `name` may be a misspelled override."""
        bodies = (vars(cls) for cls in self._classes if name in vars(cls))
        return meant in next(bodies, self.attributes)

    def _meant(self, name: str, value: object) -> str | None:
        """Returns the declaration that an attribute resembles, by its name and by its value."""
        word = letters(name)
        if word.startswith("kcontroller"):
            return resembled_name(name, self._known)
        if isinstance(value, FunctionType):
            return self._meant_method(name, value.__code__.co_argcount - 1)
        if _lists_only(value, POLICIES) and "wa" in word:
            return WAIVE
        if self._method != "select":
            return None
        if _lists_only(value, tuple(ElectionReason)) and ("reason" in word or resembled_name(name, [REASONS])):
            return REASONS
        if value is True or (isinstance(value, str) and value == "unclean"):
            return LOG_ENDS if "logend" in word else PREFERRED if "preferred" in word else resembled_name(name, _VALID)
        return None

    def _meant_method(self, name: str, arguments: int) -> str | None:
        if arguments == (3 if self._method == "select" else 2) and any(word in name for word in _RULE_WORDS):
            return OWN_RULE
        if (close := resembled_name(name, self._known)) is not None:
            return close
        if arguments == 2 and not name.startswith("_") and not {"select", "assign"} & self.attributes.keys():
            return self._method  # the built-in base class decides
        return None

    def _misplaced(self) -> Iterator[str]:
        module = getattr(sys.modules.get(self.cls.__module__), "__dict__", {})
        method = self.attributes.get(self._method)
        for name in self._known[1:]:
            if inspect.getattr_static(self.plugin, name, None) is not None or self.value(name) is not None:
                continue
            if isinstance(method, FunctionType) and name in vars(method):
                yield f"sets `{name}` on its method, where nothing reads it; set it in the body of the class"
            elif name in module and name != REASONS and not self._module_declares(module, name):
                yield f"has `{name}` in its module, where nothing reads it; move it into the class"
            elif name not in self.attributes and any(name in inspect.get_annotations(cls) for cls in self._classes):
                yield f"annotates `{name}` without a value; write `{name} = ...`"

    @staticmethod
    def _module_declares(module: dict[str, object], name: str) -> bool:
        """Whether another class of the module has the attribute, and so may be what the module's name is for."""
        return any(isinstance(value, type) and name in vars(value) for value in module.values())

    def _ignored_options(self, options: Collection[str]) -> Iterator[str]:
        init = inspect.getattr_static(self.cls, "__init__")
        if not options or not isinstance(init, FunctionType) or "locals" in init.__code__.co_names:
            return
        arguments = inspect.getargs(init.__code__)
        used = _variables_used(init.__code__)
        for option in sorted(options):
            if (option if option in arguments.args else arguments.varkw) not in used:
                yield f"ignores its option `{option}`, because `__init__` does not use it"
            elif option not in arguments.args and (meant := self._misspelled_option(option)) is not None:
                yield f"never reads its option `{option}`; did you mean `{meant}`?"

    def _quoted_numbers(self, options: Options) -> Iterator[str]:
        """Finds the ids in quotes, which equal no broker's, by the annotations of `__init__`."""
        hints = getattr(inspect.getattr_static(self.cls, "__init__"), "__annotations__", {})
        for option, value in sorted(options.items()):
            types = re.findall(r"\w+", str(hints.get(option, "")))
            items = value if isinstance(value, list | tuple) else [value]
            quoted = [item for item in items if isinstance(item, str) and item.isdecimal()]
            if quoted and "int" in types and "str" not in types:
                yield f"gets {quoted[0]!r} as a string in its option `{option}`, which takes integers; remove the quotes"

    def _misspelled_option(self, option: str) -> str | None:
        """Returns the option that a key of `**kwargs` resembles, unless the plugin's code mentions the key."""
        inits = (vars(cls).get("__init__") for cls in self.cls.__mro__)
        codes = [init.__code__ for init in inits if isinstance(init, FunctionType)]
        parameters = [name for code in codes for name in inspect.getargs(code).args[1:]]
        if option in parameters or option in self.read:
            return None
        return resembled_name(option, [*sorted(names_used(self._classes, "LOAD_CONST")), *parameters])


def _selector_problems(plugin: _Plugin) -> Iterator[str]:
    need = LogEndsNeed.of(plugin.cls)
    in_effect = {
        LOG_ENDS: "unclean" if need is LogEndsNeed.UNCLEAN else need is LogEndsNeed.ALWAYS,
        PREFERRED: defines_preferred_leader(plugin.cls),
    }
    for name, effective in in_effect.items():
        value = plugin.value(name)
        if value is None or (isinstance(value, int | str) and value == effective):
            continue
        if isinstance(value, int | str) and value in _VALID[name]:
            yield (
                f"has `{name} = {value!r}` on its instance, but only the class counts, which gives {effective!r}; "
                f"write `{name} = {value!r}` in the body of the class"
            )
        elif not isinstance(value, property):
            shown = "a method" if callable(value) else safe_repr(value)
            yield f"has {shown} as `{name}`, which counts as {effective!r}; use {' or '.join(map(repr, _VALID[name]))}"

    declared = inspect.getattr_static(plugin.cls, REASONS, None)
    own = plugin.value(REASONS)
    if (callable(own) or _lists_only(own, tuple(ElectionReason))) and own != declared and REASONS not in plugin.read:
        yield f'has `{REASONS}` that nothing reads; write a tuple in the body of the class, such as ("offline",)'
    if served := _own_reasons(plugin):
        for declaration, reason in _needing_other_reasons(plugin, served):
            yield f"has `{declaration}`, which has no effect unless its `reasons` include `{reason}`"


def _own_reasons(plugin: _Plugin) -> Collection[str]:
    declared = inspect.getattr_static(plugin.cls, REASONS, None)
    return declared if REASONS in plugin.attributes and isinstance(declared, tuple | list | set | frozenset) else ()


def _needing_other_reasons(plugin: _Plugin, reasons: Collection[str]) -> Iterator[tuple[str, str]]:
    """Yields each declaration that only one election reason honours, with that reason, if it is not among `reasons`."""
    if LOG_ENDS in plugin.attributes and LogEndsNeed.of(plugin.cls) is LogEndsNeed.UNCLEAN and "offline" not in reasons:
        yield f"{LOG_ENDS} = 'unclean'", "offline"
    if PREFERRED in plugin.attributes and defines_preferred_leader(plugin.cls) and "preferred" not in reasons:
        yield f"{PREFERRED} = True", "preferred"


def _lists_only(value: object, names: Collection[str]) -> bool:
    """Whether the value is one of the names, or a collection of some."""
    items = value if isinstance(value, tuple | list | set | frozenset | dict) else [value]
    return bool(items) and all(isinstance(item, str) and item in names for item in items)


def _variables_used(code: CodeType) -> set[str]:
    used = set(code.co_cellvars)
    for instruction in dis.get_instructions(code):
        if "LOAD_FAST" in instruction.opname or instruction.opname == "DELETE_FAST":
            names = instruction.argval
            used.update(names if isinstance(names, tuple) else [names])
    return used
