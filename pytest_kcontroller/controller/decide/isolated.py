"""Keeps a plugin's selector from sharing mutable objects with the controller."""

from __future__ import annotations

from dataclasses import replace
from types import MappingProxyType

from pytest_kcontroller.controller.decide.watched_dict import EmptyWatchedDict
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.election import BrokerTable, ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.results import plain_choice


class IsolatedSelector:
    """Gives a selector copies of its input, and copies its result.

    A plugin can mutate even frozen objects, or reuse a list between results. The copies ensure that a choice is
    validated against the real state and cannot change before it is written.
    """

    def __init__(self, selector: LeaderSelector, *, watch_log_ends: bool = False) -> None:
        """`watch_log_ends` is for a selector that has not declared `needs_log_ends`, and so never gets any."""
        self.name = selector.name
        self._selector = selector
        self._table = self._table_copy = BrokerTable({})
        self._watch = EmptyWatchedDict()
        self._log_ends = MappingProxyType(self._watch) if watch_log_ends else None

    @property
    def read_undeclared_log_ends(self) -> bool:
        return self._watch.was_read

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        """Calls the selector. Does not validate its result or catch its exceptions."""
        if partition.brokers is not self._table:  # most partitions in a batch share one table
            self._table, self._table_copy = partition.brokers, partition.brokers.copy()
        log_ends = partition.log_ends if self._log_ends is None else self._log_ends
        view = replace(partition, assignment=replace(partition.assignment), brokers=self._table_copy, log_ends=log_ends)
        choice: LeaderChoice | None = plain_choice(self._selector.select(view, reason))
        return choice
