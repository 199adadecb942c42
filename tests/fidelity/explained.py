"""Known differences from the vectors, with their reasons. A table in tests/fidelity/README.md is generated from them."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from tests.fidelity.vectors import Vector


@dataclass(frozen=True, slots=True, kw_only=True)
class Explained:
    """A known difference: vectors that match `applies` expect `kafka` under `key`, but this controller gives `ours`."""

    applies: Callable[[Vector], bool]
    what: str
    """Describes the affected vectors in the table."""
    key: str
    kafka: Any
    ours: Any
    why: str


EXPLAINED = (
    Explained(
        applies=lambda vector: (
            _input(vector, "leader_recovery_supported") is False
            and vector.expected.get("leader") not in (None, *vector.inputs["zk"]["isr"])
        ),
        what="`leader_election` with `leader_recovery_supported: false`, where a leader comes from outside the ISR",
        key="leader_recovery_state",
        kafka="RECOVERED",
        ours="RECOVERING",
        why="The vectors describe Kafka 3.9 with `inter.broker.protocol.version` below 3.2. This controller supports only "
        "the 3.9 protocol, and marks such a leader as RECOVERING (KIP-704)",
    ),
    Explained(
        applies=lambda vector: vector.operation == "request_batch" and "version" in vector.inputs,
        what="`request_batch` with a `version` in which StopReplica has no per-partition delete flag",
        key="requests_old",
        kafka=2,
        ours=None,
        why="The vector describes StopReplica before version 3 (Kafka 2.5 and older). This controller sends version 4, "
        "as Kafka 3.9 does",
    ),
)


def _input(vector: Vector, key: str) -> Any:
    return vector.inputs.get(key) if isinstance(vector.inputs, dict) else None


def adjusted_expected(vector: Vector, observed: Any) -> Any:
    """Returns the vector's expected values, adjusted for known differences."""
    expected = vector.expected
    for known in EXPLAINED:
        matches = known.key in expected and expected[known.key] == known.kafka
        if known.applies(vector) and matches and observed.get(known.key) == known.ours:
            expected = {**expected, known.key: known.ours}
    return expected
