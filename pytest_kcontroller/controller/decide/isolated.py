"""Keeps a plugin's selector from sharing mutable objects with the controller."""

from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.election import BrokerTable, ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.results import plain_choice
from pytest_kcontroller.model.selection import copy_view


class IsolatedSelector:
    """Gives a selector copies of its input, and copies its result.

    A plugin can mutate even frozen objects, or reuse a list between results. The copies ensure that a choice is
    validated against the real state and cannot change before it is written.
    """

    def __init__(self, selector: LeaderSelector) -> None:
        self.name = selector.name
        self._selector = selector
        self._table = self._table_copy = BrokerTable({})

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        """Calls the selector. Does not validate its result or catch its exceptions."""
        if partition.brokers is not self._table:  # most partitions in a batch share one table
            self._table, self._table_copy = partition.brokers, partition.brokers.copy()
        view = copy_view(partition, self._table_copy)
        choice: LeaderChoice | None = plain_choice(self._selector.select(view, reason))
        return choice
