"""Generates the event and selector tables of the docs."""

import importlib
import inspect
import pkgutil
from collections.abc import Iterator

from pytest_kcontroller.controller import events
from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.plugin.manager import load_plugins


def events_table() -> str:
    """Returns the events as a Markdown table, sorted by name."""
    lines = ["| Event | Trigger | Metric |", "|---|---|---|"]
    for event in sorted(all_events(), key=lambda event: (event.name, event.source)):
        metric = "" if event.metric is None else f"`{event.metric}`"
        lines.append(f"| `{event.name}` | {event.source} | {metric} |")
    return "\n".join(lines) + "\n"


def all_events() -> Iterator[type[Event]]:
    """Yields every concrete event class, in module order."""
    for module in sorted(pkgutil.iter_modules(events.__path__), key=lambda module: module.name):
        name = f"{events.__name__}.{module.name}"
        for _, kind in inspect.getmembers(importlib.import_module(name), inspect.isclass):
            if issubclass(kind, Event) and kind.__module__ == name and not inspect.isabstract(kind):
                yield kind


def selectors_table() -> str:
    """Returns each selector's name and the first paragraph of its docstring."""
    lines = ["| Selector | Rule |", "|---|---|"]
    offered = load_plugins(installed=False).selectors
    for name in sorted(offered.names):
        paragraph = inspect.cleandoc(offered.get(name).__doc__ or "").split("\n\n")[0]
        lines.append(f"| `{name}` | {' '.join(paragraph.split())} |")
    return "\n".join(lines) + "\n"
