"""Runs the scenarios of `builtin:plugins` in simulation, for one plugin and with a team's names."""

import shutil
import sys
import threading
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.documents import PluginCalls, notes_without
from kcontroller_chaos.evaluation.plugin_calls import total_calls
from kcontroller_chaos.evaluation.rejections import Rejections, judged_requests
from kcontroller_chaos.history.read import Event, read_history
from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.search import InProcessExecutor, LocalExecutor, RunSpec, RunSummary
from kcontroller_chaos.search.executor import WAIT_SLICE_S
from pytest_kcontroller.infra.limits import MAX_PLUGIN_LIMIT_S, MIN_PLUGIN_LIMIT_S
from pytest_kcontroller.model.history.codes import NoteCode
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.recorded_calls import violations_in
from pytest_kcontroller.testing.rules import TIME, Violation
from pytest_kcontroller.testing.scenario_names import Renaming, names_in

CAMPAIGN = "builtin:plugins"
_FOR_SELECTORS = (("outage", "uneven"), ("degraded", "even"), ("healthy", "partial"), ("outage", "none"))
_FOR_STRATEGIES = (("placement", "uneven"), ("placement", "even"), ("placement", "partial"), ("placement", "none"))
"""The options of the campaign's groups `scenario` and `racks` for each run. Only `placement` calls a strategy."""


@dataclass(frozen=True, slots=True)
class ScenarioRun:
    name: str
    summary: RunSummary
    violations: list[Violation]
    """The failed calls, without breaches of waived rules."""

    @property
    def verdict(self) -> Outcome:
        return Outcome.VIOLATED if self.violations else self.summary.verdict

    @property
    def timed_out(self) -> bool:
        return any(violation.rule == TIME for violation in self.violations)


class _Planned(NamedTuple):
    name: str
    document: dict[str, Any]


@dataclass(slots=True)
class Scenarios:
    """`spec` is that of the campaign, with the plugin chosen. `waived` are the rules that only the command tolerates."""

    spec: RunSpec
    waived: Collection[str]
    runs: list[ScenarioRun] = field(default_factory=list)
    used: dict[str, set[Any]] = field(default_factory=dict)
    """The brokers, racks and topics of all runs."""
    _requests: list[Event] = field(default_factory=list)
    _planned: dict[int, _Planned] = field(default_factory=dict)
    _finished: dict[int, ScenarioRun] = field(default_factory=dict)
    """The keys of both are the seeds."""

    @property
    def calls(self) -> list[PluginCalls]:
        """The totals of the plugin, without the default strategy that racks select."""
        details = [run.summary.details for run in self.runs if run.summary.details]
        totals = total_calls(entry for verdicts in details for entry in verdicts["plugin_calls"])
        return [entry for entry in totals if bool(entry["reason"]) == bool(self.spec.selectors)]

    @property
    def rejections(self) -> Rejections:
        return Rejections(self._requests)

    @property
    def notes(self) -> list[str]:
        """The notes of the runs, without those on the built-in controller's audit, producers and policy rules.

        The command either waives a policy rule, or reports its breach as a violation. Rejections count over all runs.
        """
        omitted = (
            NoteCode.UNCHECKED_RESPONSES,
            NoteCode.MOSTLY_REJECTED,
            NoteCode.POLICY_BREACH,
            NoteCode.PRODUCER_ADVICE,
        )
        kept = dict.fromkeys(note for run in self.runs for note in notes_without(run.summary.details, *omitted))
        return [*kept, *self.rejections.notes()]

    def progress(self) -> str:
        return f"{len(self._finished)} of {len(self._planned)} scenarios"

    def plan(self, configured: Names, given: Names) -> None:
        variations = self.spec.load_campaign().variations
        for turn, (name, racks) in enumerate(_FOR_SELECTORS if self.spec.selectors else _FOR_STRATEGIES):
            scenario = variations.document({"racks": racks, "scenario": name})
            renamed = Renaming.of(scenario, configured, given, turn).apply(scenario)
            self._planned[turn + 1] = _Planned(f"{name}, racks: {racks}", renamed)

    @contextmanager
    def started(self, limit_s: float, workers: int) -> Iterator[Callable[[], None]]:
        """Starts the runs in worker processes. Yields a function that runs the rest in this process, and fills `runs`.

        Unless that function returns, the end of the block abandons the runs, and leaves no directory.
        """
        self._finished.clear()
        stop = threading.Event()
        with (
            TemporaryDirectory(prefix="kcontroller-scenarios-", ignore_cleanup_errors=True) as out,
            ThreadPoolExecutor(1) as thread,
        ):
            pending = deque(self._spec(seed, limit_s, Path(out)) for seed in self._planned)

            def run_in_workers() -> None:
                if workers:
                    with LocalExecutor(workers) as executor:
                        self._collect(executor.run(_drain(pending), stop=stop), pending)

            def finish() -> None:
                self._collect(InProcessExecutor().run(_drain(pending)), pending)
                while not background.done():
                    wait([background], WAIT_SLICE_S)
                background.result()
                self._keep_results()

            try:
                background = thread.submit(run_in_workers)
                yield finish
            finally:
                stop.set()

    def _spec(self, seed: int, limit_s: float, out: Path) -> RunSpec:
        document = self._planned[seed].document
        limit_s = min(max(limit_s, MIN_PLUGIN_LIMIT_S), MAX_PLUGIN_LIMIT_S)
        # A cluster has no setting for waivers. Without strict policies, it still records every breach.
        cluster = document["cluster"] | {"plugin_limit_s": limit_s, "strict_policies": not self.waived}
        campaign = "\n".join(document_lines(document | {"cluster": cluster}))
        return replace(self.spec, campaign=campaign, file="plugins.toml", seed=seed, out=out)

    def _collect(self, summaries: Iterable[RunSummary], pending: deque[RunSpec]) -> None:
        for summary in summaries:
            seed = summary.spec.seed
            self._finished[seed] = ScenarioRun(self._planned[seed].name, summary, self._violations(summary))
            if self._finished[seed].timed_out:  # each further run would wait for the timeout too
                pending.clear()

    def _keep_results(self) -> None:
        """Keeps the runs up to the first timeout, so the result does not depend on the number of workers."""
        for seed, run in sorted(self._finished.items()):
            sys.stderr.write(run.summary.output)
            for kind, names in names_in(self._planned[seed].document).items():
                self.used.setdefault(kind, set()).update(names)
            if not self.spec.selectors and run.summary.directory and run.summary.details:
                self._requests += judged_requests(read_history(run.summary.directory / "history"))
            self.runs.append(run if run.verdict == Outcome.HELD else replace(run, summary=self._save(run.summary)))
            if run.timed_out:
                return

    def _save(self, run: RunSummary) -> RunSummary:
        """Copies the run from its temporary directory."""
        assert run.directory is not None
        saved = RunDirectory.reserve(self.spec.out, RunDirectory(run.directory).read_run()).path
        shutil.copytree(run.directory, saved, dirs_exist_ok=True)
        return replace(run, spec=replace(run.spec, out=self.spec.out), directory=saved)

    def _violations(self, run: RunSummary) -> list[Violation]:
        if run.directory is None or run.details is None:
            return []
        if run.verdict == Outcome.HELD and not any(entry["noted"] for entry in run.details["plugin_calls"]):
            return []
        events = read_history(run.directory / "history").events
        return [violation for violation in violations_in(events) if violation.rule not in self.waived]


def _drain(pending: deque[RunSpec]) -> Iterator[RunSpec]:
    """Several threads may drain one queue."""
    with suppress(IndexError):
        while True:
            yield pending.popleft()
