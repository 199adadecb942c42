"""No built-in node loops without progress. On `sim`, such a run stops early, and the verdict names the loop.

A loop is a step that never returns, or a task, request or ZooKeeper operation that repeats far faster than any timer, and
more often than faults and clients explain. See Livelocks in docs/4-internals/invariants.md.
"""

from dataclasses import replace

from kcontroller_chaos.analysis.violations import Violation
from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._audited import AuditedInvariant, Finding
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, CONTROLLER_EPOCH


class NoLivelock(AuditedInvariant):
    name = "no-livelock"
    kind = SAFETY  # the loop is a finite witness, and it counts although the run was stopped
    expected = "no node repeats a step, request or ZooKeeper operation endlessly without progress"
    source = "this project: a loop without backoff starves a real broker, its peers and ZooKeeper"

    def violation(self, history: History, finding: Finding, checks: int) -> Violation:
        is_election = finding.get("path") in (CONTROLLER, CONTROLLER_EPOCH)
        return replace(super().violation(history, finding, checks), signs=("election",) if is_election else ())
