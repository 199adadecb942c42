"""Faults on the requests of a user's Kafka clients, and the errors that each request can truthfully get.

An error is listed only if a broker can give it to a correct client, and only with a treatment that leaves the broker in
the state that the error reports. Errors that report lost data, or that need a real second member, are left out.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum


class Treatment(StrEnum):
    """What the relay does with a request."""

    REFUSE = "refuse"
    """The broker never sees the request."""
    REPLACE = "replace"
    """The broker handles the request, and the error replaces its success."""
    EVICT = "evict"
    """The member is removed from its group, so that the broker gives the error."""
    FENCE = "fence"
    """Another producer takes the transactional id, so that the broker gives the error."""
    REBALANCE = "rebalance"
    """Another member joins and leaves, so that the broker gives the error."""
    REBALANCE_AND_REFUSE = "rebalance-and-refuse"
    """Likewise, but the broker never sees the request, because it gives this error only late in a rebalance."""
    DROP = "drop"
    """The broker handles the request, and the connection closes in place of the response."""
    HOLD = "hold"
    """The request waits."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestRule:
    """One fault, as the relay applies it. An empty filter matches every request."""

    fault: str
    request: str
    treatment: Treatment
    count: int
    error: str = ""
    delay_ms: int = 0
    nodes: tuple[int, ...] = ()
    topic: str = ""
    partition: str = ""
    group: str = ""
    client_id: str = ""


def _treated(treatment: Treatment, *errors: str) -> dict[str, Treatment]:
    return dict.fromkeys(errors, treatment)


OF_CONTENT = ("INVALID_RECORD", "INVALID_TIMESTAMP", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE")
"""These depend on a batch's bytes, so a batch that the broker has once received never gets one."""
TRANSIENT = (
    "CORRUPT_MESSAGE",
    "KAFKA_STORAGE_ERROR",
    "NOT_ENOUGH_REPLICAS",
    "NOT_LEADER_OR_FOLLOWER",
    "UNKNOWN_TOPIC_OR_PARTITION",
)
"""The refusals of Produce after which a client may send the same batch again."""
FATAL = (
    *OF_CONTENT,
    "CORRUPT_MESSAGE",  # librdkafka does not retry it, and Java's consumer throws it
    "INVALID_PRODUCER_EPOCH",
    "PRODUCER_FENCED",
    "TOPIC_AUTHORIZATION_FAILED",
    "TRANSACTION_ABORTABLE",
)
"""The errors after which a program may exit: it is fenced or denied, or a record is rejected for good."""

_MOVED = _treated(Treatment.REFUSE, "NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE")
_LOADING = _MOVED | _treated(Treatment.REFUSE, "COORDINATOR_LOAD_IN_PROGRESS")
_WRITE = _LOADING | _treated(Treatment.REPLACE, "COORDINATOR_NOT_AVAILABLE")
"""A coordinator gives this error if its own write times out, which may still succeed."""
_EVICTED = _treated(Treatment.EVICT, "UNKNOWN_MEMBER_ID")
_COMMIT = _WRITE | _EVICTED | _treated(Treatment.REBALANCE_AND_REFUSE, "ILLEGAL_GENERATION")
_BUSY = _WRITE | _treated(Treatment.REFUSE, "CONCURRENT_TRANSACTIONS")
_TRANSACTION = _BUSY | _treated(Treatment.FENCE, "PRODUCER_FENCED")
_PRODUCE = (
    _treated(Treatment.REFUSE, *OF_CONTENT, *TRANSIENT, "TOPIC_AUTHORIZATION_FAILED", "TRANSACTION_ABORTABLE")
    | _treated(Treatment.REPLACE, "NOT_ENOUGH_REPLICAS_AFTER_APPEND", "REQUEST_TIMED_OUT")
    | _treated(Treatment.FENCE, "INVALID_PRODUCER_EPOCH")
)
_FETCH = _treated(
    Treatment.REPLACE,
    "CORRUPT_MESSAGE",
    "KAFKA_STORAGE_ERROR",
    "NOT_LEADER_OR_FOLLOWER",
    "TOPIC_AUTHORIZATION_FAILED",
    "UNKNOWN_SERVER_ERROR",
)

TRUE_ERRORS: Mapping[str, Mapping[str, Treatment]] = {
    "Produce": _PRODUCE,
    "Fetch": _FETCH,
    "FindCoordinator": _treated(Treatment.REPLACE, "COORDINATOR_NOT_AVAILABLE"),
    "OffsetFetch": _treated(Treatment.REPLACE, "COORDINATOR_LOAD_IN_PROGRESS", "NOT_COORDINATOR"),
    "OffsetCommit": _COMMIT | _treated(Treatment.REBALANCE_AND_REFUSE, "REBALANCE_IN_PROGRESS"),
    "JoinGroup": _LOADING,
    # A coordinator that is loading never says so in these two responses.
    "SyncGroup": _MOVED | _EVICTED,
    "Heartbeat": _MOVED | _EVICTED | _treated(Treatment.REBALANCE, "REBALANCE_IN_PROGRESS"),
    "ConsumerGroupHeartbeat": _LOADING | _EVICTED | _treated(Treatment.REFUSE, "FENCED_MEMBER_EPOCH"),
    "InitProducerId": _BUSY,
    "AddPartitionsToTxn": _TRANSACTION,
    "AddOffsetsToTxn": _TRANSACTION,
    "TxnOffsetCommit": _COMMIT,
    "EndTxn": _TRANSACTION,
}
"""By request and error."""
CLIENT_REQUESTS = (*TRUE_ERRORS, "LeaveGroup", "ListOffsets", "Metadata")
"""The requests that can be held, or lose their response."""
WITH_TOPICS = ("Produce", "Fetch", "OffsetCommit", "TxnOffsetCommit", "AddPartitionsToTxn", "ListOffsets")
WITH_GROUP = (
    "FindCoordinator",
    "OffsetFetch",
    "OffsetCommit",
    "JoinGroup",
    "SyncGroup",
    "Heartbeat",
    "LeaveGroup",
    "ConsumerGroupHeartbeat",
    "AddOffsetsToTxn",
    "TxnOffsetCommit",
)


ANY_GROUP = "*"
"""In the target `coordinator-of:GROUP`, the group that the user's clients have, whatever its name."""
