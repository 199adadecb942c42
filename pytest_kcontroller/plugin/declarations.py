"""Notes on a selector's or strategy's attributes: close misspellings of the known names, and invalid values."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from types import FunctionType, MemberDescriptorType

from pytest_kcontroller.model.declared import class_attributes, declared_attribute, resembled_name
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.policies import WAIVE
from pytest_kcontroller.model.selection import LogEndsNeed, defines_preferred_leader
from pytest_kcontroller.model.text import safe_repr
from pytest_kcontroller.plugin.precedence import is_builtin
from pytest_kcontroller.runtime.own_rule import METHOD as OWN_RULE

CONFIG = "needs_config"
LOG_ENDS = "needs_log_ends"
PREFERRED = "defines_preferred_leader"
REASONS = "reasons"
TURNS = "take_turns"
_METHODS = ("select", "assign", "assign_all")
_OF_SELECTOR = ("select", CONFIG, LOG_ENDS, PREFERRED, REASONS, OWN_RULE, WAIVE)
_OF_STRATEGY = ("assign", "assign_all", CONFIG, TURNS, OWN_RULE, WAIVE)
_VALID = {LOG_ENDS: (True, False, "unclean"), PREFERRED: (True, False)}
#: Reports recognise this note in stored runs, so keep its text.
_MISSPELT_CHECK = re.compile(rf"the (?:leader selector|assignment strategy) [^;]*; did you mean `{OWN_RULE}`\?")


def selector_notes(selector: object) -> list[str]:
    """Returns the notes on a selector's instance."""
    problems = [*_misspellings(selector, _OF_SELECTOR), *_invalid_values(selector)]
    return [f"the leader selector {_name_of(selector)} {problem}" for problem in problems]


def strategy_notes(strategy: object) -> list[str]:
    """Returns the notes on a strategy's instance."""
    problems = _misspellings(strategy, _OF_STRATEGY)
    return [f"the assignment strategy {_name_of(strategy)} {problem}" for problem in problems]


def misspelt_checks(notes: str) -> list[str]:
    """Returns the notes on a misspelt `kcontroller_check`, from notes that are joined with semicolons."""
    return _MISSPELT_CHECK.findall(notes)


def _name_of(plugin: object) -> object:
    return declared_attribute(plugin, "name") or type(plugin).__name__


def _own_attributes(plugin: object) -> Mapping[str, object]:
    """Returns what the user's classes and the instance define."""
    attributes = class_attributes(cls for cls in type(plugin).__mro__ if not is_builtin(cls.__module__))
    with suppress(AttributeError):  # an instance with slots
        attributes |= object.__getattribute__(plugin, "__dict__")
    return attributes


def _misspellings(plugin: object, known: Collection[str]) -> Iterator[str]:
    attributes = _own_attributes(plugin)
    for name in sorted(attributes):
        meant = resembled_name(name, known)
        if meant == REASONS and name in getattr(plugin, "__dict__", ()):
            continue  # an option or a state of the instance
        if meant is not None and meant not in attributes and _suits(meant, attributes[name]):
            yield f"has `{name}`; did you mean `{meant}`?"


def _suits(name: str, value: object) -> bool:
    """Whether a known name takes such a value. Ordinary words, such as `reason`, also have other uses."""
    if name in _METHODS:
        return isinstance(value, FunctionType)
    if name in (CONFIG, TURNS):
        return value is True
    if name == REASONS:
        items = value if isinstance(value, tuple | list | set | frozenset) else [value]
        return any(isinstance(item, str) and item in tuple(ElectionReason) for item in items)
    return True


def _invalid_values(selector: object) -> Iterator[str]:
    need = LogEndsNeed.of(type(selector))
    in_effect = {
        LOG_ENDS: "unclean" if need is LogEndsNeed.UNCLEAN else need is LogEndsNeed.ALWAYS,
        PREFERRED: defines_preferred_leader(type(selector)),
    }
    if isinstance(getattr(type(selector), LOG_ENDS, None), MemberDescriptorType):
        del in_effect[LOG_ENDS]  # a slot hides the value in the body of the class
    for name, effective in in_effect.items():
        value = declared_attribute(selector, name)
        if value is None or value == effective:
            continue
        if value in _VALID[name]:
            yield (
                f"has `{name} = {value!r}` on its instance, but only the class counts, which gives {effective!r}; "
                f"write `{name} = {value!r}` in the body of the class"
            )
        else:
            shown = "a method" if callable(value) else safe_repr(value)
            yield f"has {shown} as `{name}`, which counts as {effective!r}; use {' or '.join(map(repr, _VALID[name]))}"
