"""Notes on the attributes of a contract's test class: close misspellings of the known names, and invalid values."""

from __future__ import annotations

from pytest_kcontroller.model.declared import class_attributes, resembled_name
from pytest_kcontroller.model.text import safe_repr

_SWITCHES = ("balanced", "may_reject", "rack_aware", "strict_policies")
_OF_PLUGIN = ("defines_preferred_leader", "kcontroller_check", "kcontroller_waive", "needs_config", "needs_log_ends")


def attribute_notes(test_class: type) -> list[str]:
    contracts = [cls for cls in test_class.__mro__ if cls.__module__.startswith(f"{__package__}.")]
    known = [name for cls in contracts for name in cls.__annotations__ if not name.startswith("_")]
    attributes = class_attributes(cls for cls in test_class.__mro__ if cls not in contracts)
    notes = []
    for name, value in attributes.items():
        is_method = hasattr(type(value), "__get__")  # or a fixture
        meant = None if is_method else resembled_name(name, [*known, *_OF_PLUGIN])
        if name in _OF_PLUGIN:
            notes.append(f"{test_class.__name__} has `{name}`, which the contract reads only in the plugin's class")
        elif meant is not None and meant not in attributes:
            place = " in the plugin's class" if meant in _OF_PLUGIN else ""
            notes.append(f"{test_class.__name__} has `{name}`; did you mean `{meant}`{place}?")
        elif name in known and name in _SWITCHES and value not in (True, False, None):
            notes.append(f"{test_class.__name__}.{name} is {safe_repr(value)}; use True or False")
    return notes
