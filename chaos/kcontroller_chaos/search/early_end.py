"""Decides when a simulation may end early, because its history so far already violates one invariant."""

from collections.abc import Iterable, Mapping
from typing import Any

from kcontroller_chaos.backends.sim import Simulation, as_stored
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.operations import Operation
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants import Invariant

FIRST_CHECK_US = 15_000_000
"""A shorter run is cheaper to finish than to check."""
CONFIRM_US = 5_000_000
"""How long a violation must stand, because an event that excuses it can be recorded a little later."""
GROWTH = 2
"""Each check reads the whole history, so the next one waits until the run has grown by this factor."""


class EarlyEnd:
    """The condition for `Simulation.until`. It only reads, so the history is the beginning of the whole run's."""

    def __init__(self, invariant: Invariant, operations: Iterable[Operation]) -> None:
        self._invariant = invariant
        self._operations = operations
        self._due_us = FIRST_CHECK_US
        self._due_events = 0
        self._due_callbacks = 0
        self._witness: Mapping[str, Any] | None = None
        """The violation that the last check saw."""

    def is_reached(self, simulation: Simulation) -> bool:
        scheduler = simulation.scheduler
        has_grown = simulation.event_count >= self._due_events or scheduler.ran >= self._due_callbacks
        if scheduler.now_us < self._due_us or not has_grown:
            return False

        history = build_history(as_stored(simulation.history_so_far()), operations=self._operations)
        entry = self._invariant.evaluate(history)
        witness = entry["witness"] if entry["verdict"] == Outcome.VIOLATED else None
        if witness is not None and witness == self._witness:
            return True

        needs_confirming = witness is not None and self._witness is None
        if not needs_confirming:
            self._due_events = GROWTH * simulation.event_count
            self._due_callbacks = GROWTH * scheduler.ran
        self._due_us = scheduler.now_us + CONFIRM_US
        self._witness = witness
        return False
