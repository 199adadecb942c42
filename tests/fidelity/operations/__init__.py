"""One module per vector operation. Each feeds a vector's inputs to the real code and returns the observed values under
the vector's keys. It never reads the expected values.

Vectors whose inputs describe steps in prose are scenes (tests/fidelity/scenes).
"""

from collections.abc import Callable, Mapping
from typing import Any

from tests.fidelity.operations import (
    alter_partition,
    assignment,
    broker_epoch,
    candidacy,
    deletion,
    leader_election,
    leader_election_legacy,
    partition_transitions,
    reassignment,
    replica_transitions,
    request_batch,
    topic_validation,
    znode_json,
)
from tests.fidelity.vectors import Vector

Observe = Callable[[Vector], Any]

OPERATIONS: Mapping[str, Observe | None] = {
    "leader_election": leader_election.observe,
    "leader_election_legacy": leader_election_legacy.observe,
    "assignment": assignment.observe_striped,
    "assignment_rack_aware": assignment.observe_rack_aware,
    "topic_validation": topic_validation.observe,
    "partition_state_transitions": partition_transitions.observe,
    "replica_state_transitions": replica_transitions.observe,
    "deletion": deletion.observe,
    "reassignment": reassignment.observe,
    "controller_epoch_and_election": candidacy.observe,
    "broker_epoch": broker_epoch.observe,
    "alter_partition": alter_partition.observe,
    "request_batch": request_batch.observe,
    "znode_json": znode_json.observe,
    "integration_sequences": None,
}
"""The observer of each operation, or None if all of its vectors are scenes."""
