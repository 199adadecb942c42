"""Exceptions that client request handlers turn into error codes."""

from collections.abc import Mapping

from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.wire.errors import ErrorCode

_CODES: Mapping[str, ErrorCode] = {
    "TopicExists": ErrorCode.TOPIC_ALREADY_EXISTS,
    "InvalidTopic": ErrorCode.INVALID_TOPIC_EXCEPTION,
    "InvalidPartitions": ErrorCode.INVALID_PARTITIONS,
    "InvalidReplicationFactor": ErrorCode.INVALID_REPLICATION_FACTOR,
    "InvalidReplicaAssignment": ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    "BrokerNotAvailable": ErrorCode.BROKER_NOT_AVAILABLE,
}
"""Error codes by Kafka's exception names. AdminOperationException has no code in Kafka."""


class RejectedError(Exception):
    """One topic or resource of a request is rejected. The others may still succeed."""

    def __init__(self, error: ErrorCode, message: str | None = None) -> None:
        self.error = error
        self.message = message
        super().__init__(f"{error.name}: {message}")

    @classmethod
    def of(cls, cause: AssignmentError) -> RejectedError:
        return cls(_CODES.get(cause.code, ErrorCode.UNKNOWN_SERVER_ERROR), cause.what)


class NoSessionError(Exception):
    """The node currently has no ZooKeeper session."""
