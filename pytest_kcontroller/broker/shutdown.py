"""Controlled shutdown: before stopping, a broker asks the controller to move its leaders and remove it from ISRs.

The broker stops whatever the outcome. Kafka backs off for 5 s and waits 30 s for a response; the limits here are
shorter, because a test waits for the node to stop. Source: kafka.server.KafkaServer.controlledShutdown (3.9).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.kafka_config import (
    CONTROLLED_SHUTDOWN,
    CONTROLLED_SHUTDOWN_BACKOFF_MS,
    CONTROLLED_SHUTDOWN_TRIES,
)
from pytest_kcontroller.runtime.ports import Clock, ConnectionClosedError, Transport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ControlledShutdownRequest

REQUEST_TIMEOUT_US = 1_000_000


@dataclass(frozen=True, slots=True, kw_only=True)
class ShutdownLimits:
    """The retry limits. Like Kafka's controlled.shutdown.max.retries, `tries` includes the first attempt."""

    tries: int
    backoff_us: int

    @classmethod
    def of(cls, config: Mapping[str, Any]) -> ShutdownLimits | None:
        """Reads the limits from validated Kafka settings. Returns None if controlled shutdown is disabled."""
        tries = CONTROLLED_SHUTDOWN_TRIES.of(config)
        if not CONTROLLED_SHUTDOWN.of(config) or tries == 0:
            return None
        backoff_us = CONTROLLED_SHUTDOWN_BACKOFF_MS.of(config) * 1000
        return cls(tries=tries, backoff_us=backoff_us)

    @property
    def max_duration_us(self) -> int:
        """The total duration if every attempt times out."""
        return self.tries * REQUEST_TIMEOUT_US + (self.tries - 1) * self.backoff_us


@dataclass(frozen=True, slots=True, kw_only=True)
class ShutdownResult:
    """The outcome. `why` is the failure reason, or None on success. `remaining` lists the partitions still led."""

    tries: int
    remaining: tuple[str, ...] = ()
    why: str | None = None


async def controlled_shutdown(
    state: BrokerState, limits: ShutdownLimits, *, transport: Transport, clock: Clock
) -> ShutdownResult:
    """Sends ControlledShutdown to the current controller, up to `limits.tries` times with a one-second timeout each."""
    remaining: tuple[str, ...] = ()
    why = "no request was sent"
    for attempt in range(1, limits.tries + 1):
        if attempt > 1:
            await clock.sleep_us(limits.backoff_us)
        if (address := state.address_of(state.metadata.controller)) is None:
            why = "no controller is known"
            continue
        client = RequestClient(transport, address, client_id=f"broker-{state.broker}")
        request = ControlledShutdownRequest(broker_id=state.broker, broker_epoch=state.broker_epoch)
        try:
            response = await client.request(request, timeout_us=REQUEST_TIMEOUT_US)
        except ConnectionClosedError as error:
            why = str(error)
            continue
        finally:
            client.close()
        if response.error_code != ErrorCode.NONE:
            why = f"node {state.metadata.controller} responded with {_error_name(response.error_code)}"
            continue
        remaining = tuple(f"{tp.topic_name}-{tp.partition_index}" for tp in response.remaining_partitions)
        if not remaining:
            return ShutdownResult(tries=attempt)
        why = "no other broker can lead the remaining partitions"
    return ShutdownResult(tries=limits.tries, remaining=remaining, why=why)


def _error_name(error: int) -> str:
    try:
        return ErrorCode(error).name
    except ValueError:
        return f"error {error}"
