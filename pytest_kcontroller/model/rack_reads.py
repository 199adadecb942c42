"""Notices whether a strategy reads `AssignableBroker.rack`.

A run may not call a strategy again to see whether racks matter to it. A subclass with a property would do the same, but
plugins would get another type, which does not equal their own brokers.
"""

from __future__ import annotations

import sys
from typing import Any


class NotesRackRead:
    """A base class with room for the flag, which is no field of the dataclass."""

    __slots__ = ("_rack_was_read",)


def was_rack_read(broker: NotesRackRead) -> bool:
    return hasattr(broker, "_rack_was_read")


def note_rack_reads(broker_class: Any) -> None:
    """Wraps the slot `rack` of a dataclass. Comparing, hashing, printing and copying a broker do not count as reads."""
    slot = broker_class.rack
    generated_code = ("dataclasses", broker_class.__module__)

    def read(broker: NotesRackRead) -> Any:
        if not was_rack_read(broker) and sys._getframe(1).f_globals.get("__name__") not in generated_code:
            object.__setattr__(broker, "_rack_was_read", True)
        return slot.__get__(broker)

    broker_class.rack = property(read, slot.__set__)
