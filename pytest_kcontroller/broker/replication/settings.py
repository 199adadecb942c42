"""The static Kafka settings of replication."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.model.kafka_config import (
    REPLICA_FETCH_BACKOFF_MS,
    REPLICA_FETCH_WAIT_MAX_MS,
    REPLICA_LAG_TIME_MAX_MS,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicationSettings:
    max_lag_us: int
    fetch_wait_us: int
    fetch_backoff_us: int

    @classmethod
    def of(cls, config: Mapping[str, Any]) -> ReplicationSettings:
        """Reads validated Kafka settings."""
        return cls(
            max_lag_us=REPLICA_LAG_TIME_MAX_MS.of(config) * 1000,
            fetch_wait_us=REPLICA_FETCH_WAIT_MAX_MS.of(config) * 1000,
            fetch_backoff_us=REPLICA_FETCH_BACKOFF_MS.of(config) * 1000,
        )
