"""The error of a failed client request, and the loop that retries it."""

import asyncio
from collections.abc import Awaitable, Callable

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.wire.errors import ErrorCode

FIRST_BACKOFF_S = 0.02
"""The first pause between attempts."""
MAX_BACKOFF_S = 0.25
"""The pause doubles up to this value."""

_NAMES = {code.value: code.name for code in ErrorCode}
_RETRIABLE = frozenset(
    {
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.LEADER_NOT_AVAILABLE,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.REQUEST_TIMED_OUT,
        ErrorCode.BROKER_NOT_AVAILABLE,
        ErrorCode.REPLICA_NOT_AVAILABLE,
        ErrorCode.NETWORK_EXCEPTION,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.UNKNOWN_LEADER_EPOCH,
        ErrorCode.OFFSET_NOT_AVAILABLE,
    }
)


class ClientError(EnvironmentFailure):
    """A request failed. `code` is Kafka's error code and `error` its name; `retriable` means that it may pass."""

    def __init__(self, code: int, what: str, *, retriable: bool = False) -> None:
        self.code = code
        self.error = _NAMES.get(code, f"ERROR_{code}")
        self.retriable = retriable or code in _RETRIABLE
        super().__init__(f"{self.error}: {what}")


async def retrying[T](attempt: Callable[[], Awaitable[T]], timeout_s: float) -> T:
    """Repeats `attempt` after each retriable ClientError. No attempt starts after `timeout_s`: the last error is raised.

    An attempt is bounded by its request timeouts, and is never cut short. That would make a known outcome unknown.
    """
    loop = asyncio.get_running_loop()
    backoff_s = FIRST_BACKOFF_S
    deadline = loop.time() + timeout_s
    while True:
        try:
            return await attempt()
        except ClientError as error:
            if not error.retriable or loop.time() + backoff_s > deadline:
                raise
        await asyncio.tasks.sleep(backoff_s)
        backoff_s = min(2 * backoff_s, MAX_BACKOFF_S)
