"""Generates the tables in tests/fidelity/README.md: what is compared with Kafka, what is skipped and what differs."""

from collections import Counter
from collections.abc import Iterable, Sequence

from kcontroller_chaos.conformance.recordings import builtin_recordings
from tests.fidelity.evaluation import why_not_run
from tests.fidelity.explained import EXPLAINED
from tests.fidelity.operations import OPERATIONS
from tests.fidelity.scenes import scene_of
from tests.fidelity.vectors import SHARED, load, shared


def _table(head: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join(f"| {' | '.join(map(str, line))} |" for line in lines)


def vectors_table() -> str:
    """Counts the vectors of each operation, and how many of them are run."""
    derived, computed = (Counter(vector.operation for vector in load(path)) for path in SHARED)
    run = Counter(vector.operation for vector in shared() if why_not_run(vector) is None)
    scenes = Counter(vector.operation for vector in shared() if scene_of(vector) is not None)
    rows = [[f"`{name}`", derived[name], computed[name] or "", run[name], scenes[name] or ""] for name in OPERATIONS]
    total = [sum(counter.values()) for counter in (derived, computed, run, scenes)]
    head = ["Operation", "From Kafka's tests and code", "Computed by Kafka's classes", "Run", "Scenes among them"]
    return _table(head, [*rows, ["all", *total]])


def left_out_table() -> str:
    skipped = [(vector, reason) for vector in shared() if (reason := why_not_run(vector)) is not None]
    return _table(["Vector", "Reason"], [[f"`{vector.id}`", reason] for vector, reason in skipped])


def explained_table() -> str:
    """Lists the known differences from the vectors."""
    rows = []
    for known in EXPLAINED:
        ids = [
            vector.id for vector in shared() if known.applies(vector) and vector.expected.get(known.key) == known.kafka
        ]
        rows.append([known.what, f"`{known.key}`: {_format(known.kafka)}, {_format(known.ours)}", known.why, len(ids)])
    return _table(["Vectors", "Kafka's value, this controller's value", "Reason", "Count"], rows)


def _format(value: object) -> str:
    return "none" if value is None else f"`{value}`"


def scenarios_table() -> str:
    records = builtin_recordings()
    entries = [entry for record in records for entry in record.log]
    kinds = Counter(entry["step"][0] for entry in entries)
    rows = [
        ["scenarios", len(records)],
        ["steps", len(entries)],
        ["step types", ", ".join(f"`{kind}` {count}" for kind, count in sorted(kinds.items()))],
        [
            "partition state and topic writes",
            sum(len(v) for e in entries for v in e["znodes"].values()),
        ],
        ["partitions in LeaderAndIsr and StopReplica", sum(len(got) for e in entries for got in e["got"].values())],
    ]
    return _table(["Compared", "Count"], rows)
