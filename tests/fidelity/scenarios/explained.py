"""Deliberate differences from the Kafka recordings. A table in tests/fidelity/README.md is generated from them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.zookeeper.znodes import parse_state_path
from tests.fidelity.scenarios.records import Difference, Explains, Record

ELECTION, REASSIGNMENT = "preferred_replica_election", "reassign_partitions"


@dataclass(frozen=True, slots=True, kw_only=True)
class ExplainedSteps:
    """A deliberate difference. `records` maps each affected recording to its first affected step; `differs` recognises
    the difference.
    """

    what: str
    why: str
    records: dict[str, int]
    differs: Callable[[Record, Difference], bool]
    mutant: str | None = None
    """The mutant that reproduces Kafka's behaviour, if there is one."""


def _left_behind(znode: str, difference: Difference) -> bool:
    """Returns True if the znode exists under /admin only in the recording."""
    if difference.what != "children of /admin":
        return False
    return [name for name in difference.theirs if name not in difference.ours] == [znode]


def _is_leftover_election(record: Record, difference: Difference) -> bool:
    """Kafka leaves the election znode behind, so every later election request fails with NodeExists."""
    if difference.what == "answer":
        blocked = (difference.theirs, difference.ours) == ("NodeExistsError", None)
        return blocked and record.steps[difference.step][0] == "elect"
    return _left_behind(ELECTION, difference)


def _deleted_while_moved(record: Record, until: int) -> frozenset[str]:
    """Returns the topics that were deleted during a reassignment, up to and including step `until`."""
    moving: dict[str, bool] = {}
    deleted: list[str] = []
    for step, entry in zip(record.steps[: until + 1], record.log, strict=False):
        if step[0] == "delete" and moving.get(step[1]):
            deleted.append(step[1])
        for path, values in entry["znodes"].items():
            last = values[-1]
            if path.count("/") == 3 and isinstance(last, dict):
                moving[path.rpartition("/")[2]] = bool(last["adding_replicas"] or last["removing_replicas"])
    return frozenset(deleted)


def _is_deleted_while_moved(record: Record, difference: Difference) -> bool:
    """Matches requests and writes for such a topic, and what remains of the topic and its reassignment request."""
    topics = _deleted_while_moved(record, difference.step)
    if not topics:
        return False
    what = difference.what
    if what == "children of /admin":
        return _left_behind(REASSIGNMENT, difference)
    if what in ("children of /admin/delete_topics", "children of /brokers/topics"):
        return topics >= set(difference.theirs) ^ set(difference.ours)
    return any(f" {topic}-" in what or what.startswith(f"/brokers/topics/{topic}/") for topic in topics)


def _reassigned_before_led(record: Record, until: int) -> frozenset[str]:
    """Returns the partitions (`t0-1`) that were reassigned before they had a state, up to and including step `until`."""
    led: dict[str, None] = {}
    found: list[str] = []
    for step, entry in zip(record.steps[: until + 1], record.log, strict=False):
        if step[0] == "reassign" and entry["ans"] is None:
            found += [name for topic, partition, _ in step[1] if (name := f"{topic}-{partition}") not in led]
        for path in entry["znodes"]:
            if (tp := parse_state_path(path)) is not None:
                led[str(tp)] = None
    return frozenset(found)


def _partition_of(difference: Difference) -> str | None:
    """The partition, as `t0-1`, whose state znode, requests or metadata differ."""
    if (tp := parse_state_path(difference.what)) is not None:
        return str(tp)
    return difference.what.rpartition(" ")[2] if difference.what.startswith(("stub ", "metadata of ")) else None


def _is_replica_without_state(record: Record, difference: Difference) -> bool:
    """Kafka rejects every transition of a replica without a state, so any later step of its partition can differ."""
    return _partition_of(difference) in _reassigned_before_led(record, difference.step)


def _is_rejected_alter_partition(record: Record, difference: Difference) -> bool:
    """Only the offline replicas in the metadata differ, of a partition whose AlterPartition request was rejected."""
    theirs, ours = difference.theirs, difference.ours
    if not (difference.what.startswith("metadata of ") and theirs and ours):
        return False
    rejected = [
        f"{topic}-{partition}"
        for entry in record.log[: difference.step + 1]
        if isinstance(answer := entry["ans"], list) and answer[0] == "alter"
        for topic, partitions in answer[2]
        for partition, error, *_ in partitions
        if error
    ]
    return _partition_of(difference) in rejected and theirs | {"offline": ours["offline"]} == ours


EXPLAINED_STEPS = (
    ExplainedSteps(
        what="A preferred election of a partition that never had a leader",
        why="Kafka 3.9.1 throws `NoSuchElementException: None.get` and leaves `/admin/preferred_replica_election` in place. "
        "Later requests fail, and every later controller resigns during failover, forever (recordings 1002, 1026 and 1032 "
        "never settle). This controller reports that no leader can be elected, and deletes the znode",
        records={
            "1001": 15,
            "1002": 9,
            "1011": 16,
            "1013": 24,
            "1018": 29,
            "1021": 18,
            "1022": 23,
            "1026": 12,
            "1031": 25,
            "1032": 23,
            "1033": 10,
            "9009": 13,
            "9010": 9,
        },
        differs=_is_leftover_election,
        mutant="PREFERRED-ELECTION-LOOP",
    ),
    ExplainedSteps(
        what="A topic is deleted during a reassignment",
        why="Kafka 3.9.1 continues the reassignment, which may never finish for a topic without leaders. In recording 1011 "
        "the deletion never completes. In 1029 the deleted topic's request stays in `/admin/reassign_partitions` and blocks "
        "the next request until the controller changes. This controller cancels the reassignment and deletes the topic",
        records={"1002": 24, "1009": 15, "1011": 28, "1029": 28},
        differs=_is_deleted_while_moved,
    ),
    ExplainedSteps(
        what="A partition that never had a leader is reassigned",
        why="Kafka 3.9.1 aborts before the new replicas get a state, and does not assign one when the partition gets a "
        "leader. In recording 1031, broker 104 leads `t1-4`, but that replica is omitted when the controller queries the "
        "broker's failed log directory. Any later request or ISR change for such a replica can differ. "
        "This controller gives every replica a state; otherwise deleting the topic would never complete",
        records={"1031": 29},
        differs=_is_replica_without_state,
    ),
    ExplainedSteps(
        what="An AlterPartition request is rejected",
        why="Kafka 3.9.1 sends UpdateMetadata for every partition of the request, which refreshes its offline replicas, for "
        "example during a controlled shutdown. This controller sends it only for accepted partitions "
        "(recording 9009, step 21): a node retries as soon as it receives UpdateMetadata, so a rejection would start a loop",
        records={},
        differs=_is_rejected_alter_partition,
    ),
)


def explained(record: Record) -> Explains:
    """Returns a predicate that is true for the explained differences of this recording."""
    return lambda difference: any(known.differs(record, difference) for known in EXPLAINED_STEPS)


def first_steps(record: Record, differences: list[Difference]) -> dict[str, Any]:
    """Returns the first step at which each explanation applies."""
    found: dict[str, Any] = {}
    for difference in differences:
        for known in EXPLAINED_STEPS:
            if known.differs(record, difference):
                found.setdefault(known.what, difference.step)
    return found
