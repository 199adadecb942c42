"""`plugin_calls` in verdicts.json: how often each chosen selector and strategy was called."""

from __future__ import annotations

from collections.abc import Iterable

from kcontroller_chaos.evaluation.documents import PluginCalls
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._plugins import selector_calls, strategy_calls


def plugin_calls(history: History) -> list[PluginCalls]:
    """Returns one entry per chosen plugin, including those that were never called."""
    entries = []
    for (name, reason), calls in selector_calls(history).items():
        entries.append(PluginCalls(kind="selector", name=name, reason=reason, calls=calls))
    for name, calls in strategy_calls(history).items():
        entries.append(PluginCalls(kind="assignment", name=name, reason=None, calls=calls))
    return entries


def total_calls(entries: Iterable[PluginCalls]) -> list[PluginCalls]:
    """Adds up the entries of several runs."""
    totals: dict[tuple[str, str | None], PluginCalls] = {}
    for entry in entries:
        total = totals.setdefault((entry["name"], entry["reason"]), {**entry, "calls": 0})
        total["calls"] += entry["calls"]
    return list(totals.values())
