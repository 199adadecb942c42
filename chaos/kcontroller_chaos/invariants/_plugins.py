"""Counts the calls of the selectors and the strategy that the user chose instead of the defaults."""

from __future__ import annotations

from collections import Counter

from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import PluginChosen, SelectorCalled, StrategyCalled


def selector_calls(history: History) -> dict[tuple[str, str], int]:
    """Returns (name, election reason) -> calls. Empty for a run of an earlier schema, which did not record its choices."""
    calls: Counter[tuple[str, str]] = Counter()
    for event in history.of(SelectorCalled):
        calls[event["plugin"], event["reason"]] += event["calls"]
    chosen = [(event["plugin"], event["reason"]) for event in history.of(PluginChosen) if event["reason"] is not None]
    return {key: calls[key] for key in chosen}


def strategy_calls(history: History) -> dict[str, int]:
    """Returns name -> calls, with at most one entry."""
    calls = Counter(event["plugin"] for event in history.of(StrategyCalled))
    return {event["plugin"]: calls[event["plugin"]] for event in history.of(PluginChosen) if event["reason"] is None}
