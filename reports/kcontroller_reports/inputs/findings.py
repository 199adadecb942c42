"""What a search of local paths or of a URL finds."""

from dataclasses import dataclass
from typing import Protocol

from pyspark.sql import DataFrame

from kcontroller_chaos.comparison.result import Comparison
from pytest_kcontroller.errors import UsageError

MAX_REMARKS = 50


class RunDirectories(Protocol):
    """Run directories that have been found but not read."""

    def ids(self) -> DataFrame:
        """Returns the column `source`."""
        ...

    def texts(self, skip: DataFrame | None) -> DataFrame:
        """Returns the columns of `RunFiles` for the directories whose `source` is not in `skip`."""
        ...


@dataclass(frozen=True, slots=True)
class SummaryFile:
    """A shard summary. `shown` is its path as the user would write it. `size` is 0 if the file cannot be read."""

    url: str
    shown: str
    source: str
    size: int


@dataclass(frozen=True, slots=True)
class Findings:
    """`count` is the number of `runs`. `more_remarks` counts remarks that were not collected."""

    runs: RunDirectories
    count: int
    summaries: tuple[SummaryFile, ...]
    comparisons: tuple[Comparison, ...]
    remarks: tuple[str, ...]
    more_remarks: int = 0


def check_summary_name(name: str, where: str) -> None:
    """Raises UsageError if Spark cannot read a shard summary of this name. A dot hides a file on purpose."""
    if not name.startswith(".") and (name.startswith("_") or ":" in name):
        what = "Spark cannot read a shard summary whose name starts with _ or has a colon"
        raise UsageError(what, where=where, hint="rename the file")
