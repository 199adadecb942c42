"""Executes drills side by side, and prints one line for each."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import BEGAN_LATE
from kcontroller_chaos.campaign.drill_tables import BASELINE, NOT_APPLICABLE, SEPARATOR
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import RunSpec, RunSummary, describe
from kcontroller_chaos.search.drill_advice import advice_lines
from pytest_kcontroller.cli.campaigns.batch import Batch, append_step_summary
from pytest_kcontroller.cli.output.screen import Screen, duration
from pytest_kcontroller.runtime.platforms import usable_cpus
from pytest_kcontroller.utils.text import printable, printable_lines
from pytest_kcontroller.utils.wording import abridge, pluralize

MAX_JOBS = 6
"""Each drill's cluster takes about 1 GB."""
_NAME_WIDTH = 23
_COUNTS = {
    "records_duplicated": "repeated",
    "records_reprocessed": "reprocessed",
    "aborted_inputs_handled": "aborted but handled",
    "commits_rewound": "commits went back",
    "respawns": "respawns",
}


def default_jobs() -> int:
    """A drill mostly waits, once its cluster has started."""
    return min(MAX_JOBS, usable_cpus() + 1)


@dataclass(slots=True)
class DrillBatch(Batch):
    """The specs are drills. If a baseline does not hold, the rest is not started."""

    left_out: Mapping[str, str] = field(default_factory=dict)
    """The drills that were not planned, each with its reason."""
    has_secrets: bool = False
    """Whether only the command line has a secret of the campaign, so that a replay would lack it."""

    def _until_stopped(self) -> Iterator[RunSpec]:
        for spec in Batch._until_stopped(self):
            if any(run.exit_code and _name(run.spec) == BASELINE for run in self.runs):
                self.stopped = "the baseline did not hold, so no other drill could tell anything"
                return
            yield spec

    def _place_in_output(self, run: RunSummary) -> int:
        return len(self.runs) - 1

    def progress_line(self, elapsed_s: float) -> str:
        finished = {(run.spec.file, run.spec.seed) for run in self.runs}
        active = [_name(self.specs[index]) for key, index in list(self._started.items()) if key not in finished]
        return f"[{len(self.runs)}/{len(self.specs)}] {abridge(active, limit=3)}: {duration(elapsed_s)}"

    def _print_run(self, screen: Screen, run: RunSummary) -> None:
        if self.verbose:
            Batch._print_run(self, screen, run)
            return
        verdict = screen.coloured(
            describe.verdict_text(run), Outcome.UNKNOWN if run.why_not_applied else run.unexpected
        )
        remarks = "" if run.exit_code else printable(run.why_not_applied) or ", ".join(_figures(run))
        line = f"{self._label(run.spec):<{_NAME_WIDTH}} {verdict}{remarks and f': {remarks}'}"
        screen.print(line, map(printable_lines, self._explanation(run)) if run.exit_code else ())

    def _explanation(self, run: RunSummary) -> Iterator[str]:
        violations = [entry["seen"] for entry in run.invariants if entry["verdict"] == Outcome.VIOLATED]
        yield from violations or [run.error or describe.failure_cause(run)]
        yield from advice_lines(run)
        if self.has_secrets and run.directory is not None:
            yield f"its files are in {run.directory}; to repeat it, run this command with --only {_name(run.spec)}"
        else:
            yield f"to repeat it: {describe.replay_command(run)}"

    def _label(self, spec: RunSpec) -> str:
        """Several files, or several seeds, need more than the drill's name."""
        is_one_list = len({(other.file.partition(SEPARATOR)[0], other.seed) for other in self.specs}) == 1
        return _name(spec) if is_one_list else spec.name

    def _print_totals(self, screen: Screen) -> None:
        if self.stopped:
            total = pluralize(len(self.specs) + len(self.left_out), "drill")
            screen.print(f"stopped after {len(self.runs)} of {total}: {self.stopped}")
        counts = describe.verdict_counts(self.runs)
        for name, reason in {} if self.stopped else self.left_out.items():
            screen.print(f"{name:<{_NAME_WIDTH}} {NOT_APPLICABLE}: {reason}")
            counts[NOT_APPLICABLE] = counts.get(NOT_APPLICABLE, 0) + 1
        if self.runs:
            totals = ", ".join(f"{count} {verdict}" for verdict, count in counts.items())
            screen.print(f"{pluralize(sum(counts.values()), 'drill')}: {totals}, in {duration(self._elapsed_s())}")
        if any(run.verdict == Outcome.HELD and not _checks_loss(run) for run in self.runs):
            screen.print("loss was not checked: nothing says which records the application owes, such as an input")
        if any(map(_began_late, self.runs)):
            screen.print(
                "the application starts at the latest offset, so the inputs before its first fetch were not checked"
            )
        append_step_summary(self.runs, len(self.specs))

    def document(self) -> dict[str, Any]:
        skipped = {_name(run.spec): run.why_not_applied for run in self.runs if run.why_not_applied}
        return {**Batch.document(self), "not_applicable": {**skipped, **self.left_out}}


def _name(spec: RunSpec) -> str:
    assert spec.drill is not None
    return spec.drill.name


def _figures(run: RunSummary) -> Iterator[str]:
    figures = run.details.get("figures", {}) if run.details else {}
    if (recovery_s := figures.get("consumer_recovery_s")) is not None:
        yield f"recovered in {recovery_s:.1f} s"
    for name, label in _COUNTS.items():
        if count := figures.get(name):
            yield f"{count:,} {label}"


def _began_late(run: RunSummary) -> bool:
    return any(note.endswith(BEGAN_LATE) for entry in run.invariants for note in entry.get("unchecked", ()))


def _checks_loss(run: RunSummary) -> bool:
    records: Mapping[str, Any] = run.details.get("records", {}) if run.details else {}
    return bool(records.get("expected")) or records.get("skipped") is not None
