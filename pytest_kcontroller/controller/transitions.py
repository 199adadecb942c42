"""The states and transition tables of the partition and replica state machines.

An illegal transition changes nothing and is recorded as `controller.state-change-failed`. The rest of its batch
continues. Source: `validPreviousStates` in kafka.controller.PartitionStateMachine and ReplicaStateMachine (3.9),
formerly assertValidPreviousStates.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from pytest_kcontroller.model.election import ElectionReason


class PartitionState(StrEnum):
    NON_EXISTENT = "NonExistentPartition"
    NEW = "NewPartition"
    ONLINE = "OnlinePartition"
    OFFLINE = "OfflinePartition"


class ReplicaState(StrEnum):
    NON_EXISTENT = "NonExistentReplica"
    NEW = "NewReplica"
    ONLINE = "OnlineReplica"
    OFFLINE = "OfflineReplica"
    DELETION_STARTED = "ReplicaDeletionStarted"
    DELETION_SUCCESSFUL = "ReplicaDeletionSuccessful"
    DELETION_INELIGIBLE = "ReplicaDeletionIneligible"


_P = PartitionState
_R = ReplicaState

PARTITION_FROM: Final[Mapping[PartitionState, frozenset[PartitionState]]] = {
    _P.NEW: frozenset({_P.NON_EXISTENT}),
    _P.ONLINE: frozenset({_P.NEW, _P.ONLINE, _P.OFFLINE}),
    _P.OFFLINE: frozenset({_P.NEW, _P.ONLINE, _P.OFFLINE}),
    _P.NON_EXISTENT: frozenset({_P.OFFLINE}),
}
"""Target state -> its valid previous states."""

REPLICA_FROM: Final[Mapping[ReplicaState, frozenset[ReplicaState]]] = {
    _R.NEW: frozenset({_R.NON_EXISTENT}),
    _R.ONLINE: frozenset({_R.NEW, _R.ONLINE, _R.OFFLINE, _R.DELETION_INELIGIBLE}),
    _R.OFFLINE: frozenset({_R.NEW, _R.ONLINE, _R.OFFLINE, _R.DELETION_INELIGIBLE}),
    _R.DELETION_STARTED: frozenset({_R.OFFLINE}),
    _R.DELETION_SUCCESSFUL: frozenset({_R.DELETION_STARTED}),
    _R.DELETION_INELIGIBLE: frozenset({_R.OFFLINE, _R.DELETION_STARTED}),
    _R.NON_EXISTENT: frozenset({_R.DELETION_SUCCESSFUL}),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionTransition:
    """A requested partition state change. `cause` names the triggering event. An Online target requires `election`."""

    target: PartitionState
    cause: str
    election: ElectionReason | None = None
    unclean: bool = False
    """Allow an unclean election regardless of the topic config, as requested by an admin."""

    def __post_init__(self) -> None:
        """Rejects a missing election reason, as Kafka does since 1.1. Earlier versions left the partition unchanged."""
        if self.target is PartitionState.ONLINE and self.election is None:
            raise ValueError(f"{self.cause}: a transition to {self.target} requires an election reason")


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaTransition:
    """A requested replica state change. `cause` names the triggering event."""

    target: ReplicaState
    cause: str


class FailureReason(StrEnum):
    """Why a partition or replica state change failed (Kafka: StateChangeFailedException)."""

    ILLEGAL = "the transition is not valid from the current state"
    NO_LEADER = "no replica is eligible to lead"
    NOT_NEEDED = "the selector keeps the leader and the ISR"
    LEADS = "the replica is the leader"
    NO_CONFIG = "the topic config is unreadable, so it is unknown whether an unclean election is allowed"
    NO_STATE = "the state znode is missing or unreadable"
    VANISHED = "the state znode was deleted"
    EXISTS = "the state znode already exists"
    TOO_BIG = "the state exceeds ZooKeeper's packet limit"
    SUPERSEDED = "a newer controller has written the state"
