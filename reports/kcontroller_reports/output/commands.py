"""The command that reproduces a run, whether its directory is local, at a URL, packed or deleted."""

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from kcontroller_chaos.runner.provenance import tracked_path
from kcontroller_reports.aggregates.campaigns import Part
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.flags import ASSIGNMENT, Flags, passed_flags
from kcontroller_reports.aggregates.history.values import Retest
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller import shell
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.selection import ALL_REASONS
from pytest_kcontroller.plugin.default_strategy import DEFAULT_WITH_RACKS
lazy from kcontroller_chaos.search.describe import run_command
lazy from kcontroller_chaos.search.spec import RunSpec

_BETWEEN_SELECTORS = re.compile(f", (?=(?:{'|'.join(ElectionReason)})=)")  # an option can contain a comma too
_DIGEST = re.compile(r" \(sha256:[0-9a-f]+\)$")
_KAFKA = re.compile(r"(?P<source>.*?)(?: with controllers=(?P<controllers>\d{1,9}))?", re.DOTALL)
_NO_IMAGE = re.compile(r"simulated|unknown|\d+(\.\d+)+[\w.-]*")  # run.json has a version or the name of an image


@dataclass(frozen=True, slots=True)
class Reproduction:
    """`note` is what to know or do before running `command`. The command is None if run.json is too damaged."""

    command: str | None
    note: str = ""
    at_commit: bool = False
    """Whether the note only names the commit to check out."""


def replay_command(directory: str, seed: int | None) -> str | None:
    """Returns the command that replays a run, or None if its run.json is damaged and gives no seed."""
    return None if seed is None else shell.join(["kcontroller", "replay", directory])


def reproduce(run: Run) -> Reproduction:
    """Prefers `replay`, which uses the recorded schedule, to `campaign run`, which generates it again from the seed."""
    found = replay(run.directory, run.location, run.seed)
    if found.command:
        return found
    if (command := _from_seed(run)) is None:
        return Reproduction(None)
    needs = [f"commit {run.commit[:10]}" if run.commit else "", f"the plugins {run.plugins}" if run.plugins else ""]
    versions = f" with {' and '.join(filter(None, needs))}" if any(needs) else ""
    return Reproduction(command, f"{found.note}, so run its seed again{versions}")


def repeat(failure: Failure) -> Reproduction:
    """Returns a command that needs only the checkout and the report, or else one that needs the run's directory."""
    run = failure.example
    flags = passed_flags(failure.invocation)
    if run is None or (command := _from_seed(replace(run, campaign_file=failure.campaign_file), flags)) is None:
        return replay(failure.directory, failure.location, failure.seed)
    return Reproduction(command, f"at commit {run.commit[:10]}" if run.commit else "", at_commit=bool(run.commit))


def retest_command(failure: Failure, retests: Sequence[Retest], latest: Sequence[Part]) -> str | None:
    """Returns one command for the failing seeds that have not passed again, or None if no campaign's file is known.

    `latest` has the campaigns of the latest runs. All `retests` have the setup of `failure`.
    """
    files = {retest.campaign: _file_of(retest.campaign, failure, latest) for retest in retests}
    remaining = [retest for retest in retests if retest.held < retest.failing and files[retest.campaign]]
    seeds = {seed for retest in remaining for seed in (*retest.inconclusive_seeds, *retest.not_run_seeds) if seed >= 0}
    run = failure.example
    if run is None or not seeds:
        return None
    is_example = [retest.campaign for retest in remaining] == [failure.campaign]
    flags = passed_flags(failure.invocation) if is_example else None
    paths = [files[retest.campaign] for retest in remaining]
    run = replace(run, campaign_file=paths[0])
    return _from_seed(run, _choices_as_flags(run) if flags is None else flags, sorted(seeds), paths)


def _file_of(campaign: str, failure: Failure, latest: Sequence[Part]) -> str:
    """Prefers the file as git has it now to the report's copy of the example's. Returns "" if none is known."""
    files = {part.file for part in latest if part.campaign == campaign}
    current = files.pop() if len(files) == 1 else ""
    of_example = failure.campaign_file if campaign == failure.campaign else None
    return (current and tracked_path(current)) or of_example or current


def _choices_as_flags(run: Run) -> Flags:
    """Returns flags that give any campaign the run's plugins. A default placement differs by seed, so it has none."""
    flags = _selectors(run)
    if len(flags) == len(ElectionReason) and len(set(flags.values())) == 1:
        flags = {ALL_REASONS: flags[ElectionReason.OFFLINE]}
    if run.assignment and not run.default_assignment:
        flags[ASSIGNMENT] = run.assignment
    return tuple(flags.items())


def _selectors(run: Run) -> dict[str, str]:
    choices = (choice.partition("=") for choice in _BETWEEN_SELECTORS.split(run.selectors or "") if choice)
    return {reason: choice for reason, _, choice in choices}


def replay(directory: str, location: str | None, seed: int | None) -> Reproduction:
    """Returns the command that replays a run directory, or only a note on why there is no directory."""
    if location is None:
        return Reproduction(None, "the run is packed")
    at = Location.of(location)
    with suppress(UsageError):  # a directory that cannot be reached from here may still exist
        if not at.exists():
            return Reproduction(None, "the run's directory is gone")
    if at.local is None:
        return Reproduction(replay_command(at.name, seed), f"first download {at}")
    same = os.path.realpath(directory) == os.path.realpath(at.local)  # a stored path may be relative to another place
    return Reproduction(replay_command(directory if same else str(at), seed))


def _from_seed(
    run: Run, flags: Flags | None = None, seeds: Sequence[int] = (), files: Sequence[str] = ()
) -> str | None:
    """Without the job's `flags`, the command repeats every recorded choice. `seeds` and `files` replace the run's own."""
    if run.seed is None or not run.campaign_file:
        return None
    kafka = _KAFKA.fullmatch(run.kafka_release or "")
    assert kafka is not None
    # The default with racks differs from the chosen strategy of its name. A run does not show if it chose `striped`.
    is_implied = run.default_assignment and run.assignment == DEFAULT_WITH_RACKS
    selectors = _selectors(run)
    assignment = None if is_implied else run.assignment
    if flags is not None:
        selectors = dict(flags)
        assignment = selectors.pop(ASSIGNMENT, None)
    try:
        spec = RunSpec(
            campaign="",
            file=run.campaign_file,
            seed=run.seed,
            backend=run.backend or "",
            mutant=run.mutant,
            noop_fault=run.noop_fault,
            assignment=assignment,
            selectors=selectors,
            kafka_release=_DIGEST.sub("", kafka["source"]) or None,
            controllers=int(kafka["controllers"]) if kafka["controllers"] else None,
            zookeeper_image=None if _NO_IMAGE.fullmatch(run.zookeeper or "unknown") else run.zookeeper,
        )
        command = run_command(spec, seeds, files)
    except UsageError:  # run.json is damaged, or has a backend of a later release
        return None
    # As a part of the spec, the modules would add the import path of this machine.
    plugins = (shell.join(["--plugin", module]) for module in run.plugin_modules)
    return " ".join((command, *plugins))
