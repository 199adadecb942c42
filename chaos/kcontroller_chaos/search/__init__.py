"""Runs, replays, hunts, shrinks and compares campaigns from Python.

A `RunSpec` describes one run, an `Executor` executes it, and a `RunSummary` holds the result. `run`, `replay`, `hunt`,
`shrink` and `compare` are synchronous, print nothing, and use one worker process unless you pass an executor.
"""

from kcontroller_chaos.comparison.result import Comparison, ExcludedRun, FigureComparison, Shortfall
from kcontroller_chaos.search.comparing import compare
from kcontroller_chaos.search.executor import Executor, LocalExecutor, run
from kcontroller_chaos.search.hunting import Hunt, MutantResult, SetAside, hunt
from kcontroller_chaos.search.in_process import InProcessExecutor
from kcontroller_chaos.search.replaying import StoredRun, replay
from kcontroller_chaos.search.shrinking import Attempt, Shrink, shrink
from kcontroller_chaos.search.spec import RunSpec, RunSummary, StoredSchedule

__all__ = [
    "Attempt",
    "Comparison",
    "ExcludedRun",
    "Executor",
    "FigureComparison",
    "Hunt",
    "InProcessExecutor",
    "LocalExecutor",
    "MutantResult",
    "RunSpec",
    "RunSummary",
    "SetAside",
    "Shortfall",
    "Shrink",
    "StoredRun",
    "StoredSchedule",
    "compare",
    "hunt",
    "replay",
    "run",
    "shrink",
]
