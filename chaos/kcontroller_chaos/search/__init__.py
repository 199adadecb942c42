"""Runs, replays, hunts and shrinks campaigns from Python.

A `RunSpec` describes one run, an `Executor` executes it, and a `RunSummary` holds the result. `run`, `replay`, `hunt`
and `shrink` are synchronous, print nothing, and use one worker process unless you pass an executor.
"""

from kcontroller_chaos.search.executor import Executor, LocalExecutor, run
from kcontroller_chaos.search.hunting import Hunt, hunt
from kcontroller_chaos.search.in_process import InProcessExecutor
from kcontroller_chaos.search.replaying import StoredRun, replay
from kcontroller_chaos.search.shrinking import Attempt, Shrink, shrink
from kcontroller_chaos.search.spec import RunSpec, RunSummary, StoredSchedule

__all__ = [
    "Attempt",
    "Executor",
    "Hunt",
    "InProcessExecutor",
    "LocalExecutor",
    "RunSpec",
    "RunSummary",
    "Shrink",
    "StoredRun",
    "StoredSchedule",
    "hunt",
    "replay",
    "run",
    "shrink",
]
