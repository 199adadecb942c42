"""The commands of Kafka that carry out a plan (docs/2-other-uses/draining.md)."""

import glob
from collections.abc import Sequence
from pathlib import Path

from pytest_kcontroller import shell
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.planner.execution import Execution
from pytest_kcontroller.planner.live_brokers import name_brokers

DEFAULT_PLAN = Path("plan.json")
"""The file in the commands for a plan that went to standard output."""
THROTTLE_BYTES_PER_S = 50_000_000
_SERVERS = "--bootstrap-server $BOOTSTRAP"


def log_of(plan: Path) -> Path:
    """Returns the file that collects the output of `--execute`. Its first assignment is the rollback."""
    return Path(f"{plan}.log")


def check_no_log(plan: Path) -> None:
    """Raises UsageError if a plan of this name, a part of it or its rollback has been executed."""
    if logs := sorted(plan.parent.glob(f"{glob.escape(plan.name)}*.log")):
        what = "already exists, so it would give the rollback of an earlier plan"
        raise UsageError(what, where=str(logs[0]), hint="choose a new name with -o")


def next_commands(plan: Path | None, execution: Execution, drained: Sequence[int]) -> list[str]:
    """Returns the lines for the summary. `plan` is None if it went to standard output."""
    plan = plan or DEFAULT_PLAN
    file = shell.quote(str(plan))
    log = shell.quote(str(log_of(plan)))
    reassign = f"kafka-reassign-partitions.sh {_SERVERS} --reassignment-json-file {file}"
    throttle = f" --throttle {THROTTLE_BYTES_PER_S}" if execution.has_throttle else ""
    other_throttles = "" if execution.has_throttle else " --preserve-throttles"
    lines = [
        "this plan fits only the layout that it was made from, so make each further plan from a new export",
        "just before you execute it, export and plan again, and compare the two plans",
        "these commands need Kafka 2.6 or later",
        "if the plans are equal, execute, verify until all is complete, and elect; the log has the rollback:",
        f"  {reassign} --execute{throttle} >> {log} || {{ tail {log}; false; }}",  # a pipe would hide the status
        f"  {reassign} --verify{other_throttles}",
        f"  kafka-leader-election.sh {_SERVERS} --election-type preferred --path-to-json-file {file}",
    ]
    if drained:
        lines.append(f"afterwards, a new export of all topics must show no replica on {name_brokers(drained)}")
    return lines
