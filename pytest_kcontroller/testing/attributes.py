"""Rejects the attributes of a contract's test class that have no effect: misspelt or misplaced ones, and invalid values."""

import ast
import inspect
import textwrap
from collections.abc import Iterable

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.declared import class_attributes, resembled_name
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.utils.type_hints import annotated_names

_SWITCHES = ("balanced", "may_reject", "rack_aware", "strict_policies")
_OF_PLUGIN = ("defines_preferred_leader", "kcontroller_check", "kcontroller_waive", "needs_config", "needs_log_ends")


def check_attributes(test_class: type) -> None:
    """Raises UsageError for the first such attribute. One that the class reads itself is not misspelt."""
    contracts = [cls for cls in test_class.__mro__ if cls.__module__.startswith(f"{__package__}.")]
    own_classes = [cls for cls in test_class.__mro__ if cls not in contracts]
    known = [name for cls in contracts for name in annotated_names(cls) if not name.startswith("_")]
    attributes = class_attributes(own_classes)
    for name, value in attributes.items():
        where = f"{test_class.__name__}.{name}"
        if name in _OF_PLUGIN:
            raise UsageError("has no effect in a test class", where=where, hint="move it to the plugin's class")
        if name in known and name in _SWITCHES and value not in (True, False, None):
            raise UsageError(f"{safe_repr(value)} is not a boolean", where=where, hint="use True or False")
        is_method = hasattr(type(value), "__get__")  # or a fixture
        meant = None if is_method else resembled_name(name, [*known, *_OF_PLUGIN])
        if meant is not None and meant not in attributes and name not in _names_read_by(own_classes):
            place = " in the plugin's class" if meant in _OF_PLUGIN else ""
            hint = f"did you mean `{meant}`{place}? If not, start the name with an underscore"
            raise UsageError("the contract has no such attribute", where=where, hint=hint)


def _names_read_by(classes: Iterable[type]) -> set[str]:
    """Returns the variables and attributes that the classes read, as far as their source is available."""
    names = set()
    for cls in classes:
        try:
            tree = ast.parse(textwrap.dedent(inspect.getsource(cls)))
        except OSError, TypeError, SyntaxError:
            continue
        for node in ast.walk(tree):
            if isinstance(node, ast.Attribute):
                names.add(node.attr)
            elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
                names.add(node.id)
    return names
