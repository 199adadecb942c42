"""The commands of Kafka that carry out a plan (docs/2-other-uses/draining.md)."""

from __future__ import annotations

from pathlib import Path

from pytest_kcontroller import shell

THROTTLE_BYTES_PER_S = 50_000_000
_SERVERS = "--bootstrap-server $BOOTSTRAP"


def next_commands(plan: Path | None, *, moves_data: bool) -> list[str]:
    """Returns the lines for the summary. `plan` is None if it went to standard output."""
    file = shell.join([str(plan or "plan.json")])
    reassign = f"kafka-reassign-partitions.sh {_SERVERS} --reassignment-json-file {file}"
    throttle = f" --throttle {THROTTLE_BYTES_PER_S}" if moves_data else ""
    return [
        "next, execute the plan and keep the output for a rollback, verify until all is complete, and elect the leaders:",
        f"  {reassign} --execute{throttle}",
        f"  {reassign} --verify",
        f"  kafka-leader-election.sh {_SERVERS} --election-type preferred --all-topic-partitions",
    ]
