"""The commands of Kafka that carry out a plan (docs/2-other-uses/draining.md)."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from pytest_kcontroller import shell
from pytest_kcontroller.planner.execution import Execution
from pytest_kcontroller.planner.live_brokers import name_brokers

THROTTLE_BYTES_PER_S = 50_000_000
_SERVERS = "--bootstrap-server $BOOTSTRAP"


def log_of(plan: Path) -> Path:
    """Returns the file that collects the output of `--execute`. Its first assignment is the rollback."""
    return Path(f"{plan}.log")


def next_commands(plan: Path | None, execution: Execution, drained: Sequence[int]) -> list[str]:
    """Returns the lines for the summary. `plan` is None if it went to standard output."""
    if execution.dead_targets:
        dead = name_brokers(execution.dead_targets)
        return [
            f"do not execute this plan while a broker of it is down: start or drain {dead}, then export and plan again"
        ]
    plan = plan or Path("plan.json")
    file = shell.quote(str(plan))
    log = shell.quote(str(log_of(plan)))
    reassign = f"kafka-reassign-partitions.sh {_SERVERS} --reassignment-json-file {file}"
    throttle = f" --throttle {THROTTLE_BYTES_PER_S}" if execution.has_throttle else ""
    other_throttles = "" if execution.has_throttle else " --preserve-throttles"
    lines = [
        "this plan fits only the layout that it was made from, so make each further plan from a new export",
        "just before you execute it, export and plan again, and compare the two plans",
        "if they are equal, execute, verify until all is complete, and elect the leaders; the log has the rollback:",
        f"  {reassign} --execute{throttle} >> {log} || {{ tail {log}; false; }}",  # a pipe would hide the status
        f"  {reassign} --verify{other_throttles}",
        f"  kafka-leader-election.sh {_SERVERS} --election-type preferred --path-to-json-file {file}",
    ]
    if drained:
        lines.append(f"afterwards, a new export of all topics must show no replica on {name_brokers(drained)}")
    return lines
