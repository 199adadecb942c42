"""Stops a simulated run whose nodes loop without progress, and names the loop for the invariant `no-livelock`.

    loops    counts the steps, requests and ZooKeeper writes that repeat
    spinning finds a step that never returns

The guard also stops a run whose nodes keep raising internal errors, such as a failover that fails on every node in turn.
The first such error violates `no-internal-errors`. In each case the verdict is already known, and the rest of the
schedule would cost a hundred times as much as a healthy run.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from kcontroller_chaos.backends.livelock.loops import Loop, LoopDetector
from kcontroller_chaos.backends.livelock.spinning import spin_watchdog
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.history import NodeInternalError, RunAudited
from pytest_kcontroller.runtime.scheduler import SimLoop
from pytest_kcontroller.sim.world import World

INVARIANT = "no-livelock"
MAX_INTERNAL_ERRORS = 200
"""A healthy run of any size has none."""
CHECK_INTERVAL_S = 0.5


class LivelockGuard:
    """Interrupts the scheduler on a livelock, and sets `failure`. It only reads, so it changes no other run's history.

    With a mutant or `kafka_compat`, a loop that lets time pass does not stop the run. The campaign may expect the known
    bug's failure, and then needs the final state.
    """

    def __init__(self, world: World, loop: SimLoop, settings: ClusterSettings) -> None:
        self._world = world
        self._loop = loop
        self._has_known_bug = bool(settings.mutant or settings.kafka_compat)
        self._seen = self._errors = self._checks = 0
        self._found: dict[str, dict[str, object]] = {}
        self.detector = LoopDetector(world, settings.config, self._report)
        self.failure: EnvironmentFailure | None = None

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Guards the simulation that this thread runs inside the block."""
        self._world.scheduler.sampler = self.detector.sample
        self._check()
        with spin_watchdog(self._world.scheduler, self._report):
            yield

    def result(self, *, timed_out: bool) -> RunAudited:
        """A run that timed out may be in a loop that no rule recognises."""
        error = "the run timed out, and no loop was recognised" if timed_out else ""
        return RunAudited(invariant=INVARIANT, checks=self._checks, findings=list(self._found.values()), error=error)

    def _check(self) -> None:
        """Checks now, and then at every interval of simulated time."""
        events = self._world.events[self._seen :]
        self._seen += len(events)
        self._checks += 1
        self._errors += sum(event["kind"] == NodeInternalError.kind for event in events)
        if self._errors >= MAX_INTERNAL_ERRORS:
            seconds = self._world.clock.now_us() / 1e6
            self._stop(f"the nodes raised {self._errors} internal errors in {seconds:g} s", "no-internal-errors")
            return
        self.detector.check_writes(events)
        self._loop.call_later(CHECK_INTERVAL_S, self._check)

    def _report(self, loop: Loop) -> None:
        finding = {"rule": loop.rule, "seen": loop.seen, "t_us": loop.since_us, "node": loop.node, **loop.subject}
        self._found.setdefault(loop.rule, finding)
        if not self._has_known_bug or loop.rule in ("spin", "task"):
            self._stop(loop.seen, INVARIANT)

    def _stop(self, what: str, invariant: str) -> None:
        failure = EnvironmentFailure(f"livelock: {what}, so the run was stopped", hint=f"see {invariant}")
        self.failure = self.failure or failure
        self._world.scheduler.interrupt()
