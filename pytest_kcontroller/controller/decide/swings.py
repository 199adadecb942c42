"""Finds a `preferred` selector that moves a leader in circles, from its calls alone."""

from collections import deque

from pytest_kcontroller.model.cluster import TopicPartition, next_epoch
from pytest_kcontroller.model.cluster_view import cluster_digest
from pytest_kcontroller.model.config_input import recorded_config
from pytest_kcontroller.model.election import PartitionView

MAX_MOVES = 32
"""How many consecutive moves of a partition are remembered."""


class Swings:
    """A selector is a pure function. So if its own moves bring back an input, they will do so for ever.

    Other changes can bring back an input once, as when a topic is created and deleted, so it must return twice.
    """

    def __init__(self) -> None:
        self._inputs: dict[TopicPartition, deque[int]] = {}
        self._next_epochs: dict[TopicPartition, tuple[int, int]] = {}

    def problem(self, tp: TopicPartition, view: PartitionView, leader: int) -> str:
        """Takes a choice that moves the leader. Returns an empty string unless the moves have gone round twice."""
        if self._next_epochs.get(tp) != (view.controller_epoch, view.leader_epoch):  # another election came between
            self._inputs[tp] = deque(maxlen=MAX_MOVES)
        self._next_epochs[tp] = view.controller_epoch, next_epoch(view.leader_epoch)

        loads = tuple((broker.id, broker.live, view.brokers.leaders(broker.id)) for broker in view.brokers)
        config = repr(recorded_config(view.config))
        digest = hash((view.leader, view.isr, view.assignment.replicas, loads, config, cluster_digest(view.cluster)))
        self._inputs[tp].append(digest)
        if self._inputs[tp].count(digest) < 3:
            return ""
        return f"the leader moves from broker {view.leader} to {leader} for the third time, with the same input"
