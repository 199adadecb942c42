"""Records and logs failed state transitions, once per batch."""

import logging
from collections.abc import Mapping

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.transitions import FailureReason, PartitionState, ReplicaState
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import ControllerStateChangeFailed, Record

MAX_RECORDED = 10
"""The maximum number of partitions or replicas named in one history event."""

_NORMAL = (FailureReason.NO_LEADER, FailureReason.NOT_NEEDED)
_log = logging.getLogger(__name__)


class StateChangeLog:
    """The active controller's log of failed state changes (Kafka's state-change log)."""

    def __init__(self, context: Context, record: Record) -> None:
        self._context = context
        self._record = record

    def report(
        self,
        machine: str,
        target: PartitionState | ReplicaState,
        cause: str,
        failures: Mapping[TopicPartition, FailureReason] | Mapping[tuple[TopicPartition, int], FailureReason],
    ) -> None:
        """Reports the failures of the "partition" or "replica" `machine`, except those that are normal."""
        errors = {_name(key): why for key, why in failures.items() if why not in _NORMAL}
        if not errors:
            return
        named = {name: errors[name].value for name in sorted(errors)[:MAX_RECORDED]}
        self._record(
            ControllerStateChangeFailed(
                epoch=self._context.epoch,
                machine=machine,
                target=target.value,
                cause=cause,
                count=len(errors),
                failed=named,
            )
        )
        _log.error("%s: %d %s state changes to %s failed: %s", cause, len(errors), machine, target.value, named)


def _name(key: TopicPartition | tuple[TopicPartition, int]) -> str:
    """Formats a partition as `t-0`, and its replica on broker 2 as `t-0 on 2`."""
    return str(key) if isinstance(key, TopicPartition) else f"{key[0]} on {key[1]}"
