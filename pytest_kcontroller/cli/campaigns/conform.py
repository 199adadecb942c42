"""`kcontroller conform`: runs scenarios on a controller, and compares the results with those of Apache Kafka's."""

import argparse
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.failures import OUTPUT_ERRORS, print_error, print_note
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.cli.output.screen import Screen
from pytest_kcontroller.cli.output.text import labelled
from pytest_kcontroller.errors import ExitCode, UsageError
lazy from kcontroller_chaos.campaign.seeds import parse_seeds
lazy from kcontroller_chaos.conformance import describe
lazy from kcontroller_chaos.conformance.checking import (
    Controller,
    Outcome,
    Result,
    check_against,
    check_recording,
    coverage_of,
    exit_status,
)
lazy from kcontroller_chaos.conformance.describe import not_compared_line
lazy from kcontroller_chaos.conformance.fields import not_compared
lazy from kcontroller_chaos.conformance.generator import generate
lazy from kcontroller_chaos.conformance.recordings import read_recordings, save_recording
lazy from kcontroller_chaos.search.coverage import Coverage

HELP = "check that a controller does what Apache Kafka's does"
DEFAULT_SEEDS = "1..5"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="run only these recordings, such as 1003")
    choose = parser.add_mutually_exclusive_group().add_argument
    choose("--kafka", metavar="RELEASE", help="check this Apache Kafka release (default: the built-in controller)")
    choose("--jars", metavar="DIR", help="check the Kafka build in this directory")
    choose("--image", metavar="NAME", help="check the broker in this container image")
    text = "check the broker that this command starts, given the path of a server.properties file"
    choose("--command", dest="node_command", metavar="CMD", help=text)
    choose("--mutant", metavar="NAME", help="check the built-in controller with this known bug")
    text = "directory or file of recordings to run (default: the built-in ones, of Kafka 3.9.1)"
    add("--scenarios", type=arguments.nonempty_path, metavar="DIR", help=text)
    text = "generate scenarios, and run them on this controller too: kafka:RELEASE, jars:DIR, image:NAME or command:CMD"
    add("--against", metavar="SOURCE", help=text)
    add(
        "--seeds",
        metavar="SEEDS",
        help=f"seeds of the generated scenarios, such as 1..20 or 3,7 (default: {DEFAULT_SEEDS})",
    )
    add("--keep-all", action="store_true", help="also save the generated scenarios that are equal")
    text = "directory for the recordings and logs of differences (default: %(default)s)"
    add("-o", "--out", type=arguments.nonempty_path, default=Path("conformance"), help=text)
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller conform 1003 1009",
            "kcontroller conform 1003 --mutant KAFKA-1188  # shows a difference: status 1",
            "kcontroller conform --jars build/libs",
            "kcontroller conform --jars build/libs --against kafka:3.9.1 --seeds 1..20",
        ],
        statuses="0 all equal, 1 a controller differs or never settles, 2 invalid option or recording,\n"
        "4 a result is unknown, 6 a controller cannot start, 130 Ctrl-C",
    )


def run(args: argparse.Namespace) -> int:
    sources = {"kafka:": args.kafka, "jars:": args.jars, "image:": args.image, "command:": args.node_command}
    source = next((f"{prefix}{value}" for prefix, value in sources.items() if value is not None), None)
    command = _Command(args, Controller(source=source, mutant=args.mutant))
    if args.against is None:
        if args.seeds is not None or args.keep_all:
            raise UsageError("--seeds and --keep-all need --against", hint="add --against kafka:3.9.1")
        return run_documented("conform", args.json, command.replay, command.document)
    if args.names or args.scenarios:
        raise UsageError("--against generates its scenarios", hint="use --seeds instead of recordings")
    if args.seeds == "":
        print_note(f"--seeds: '' is not a seed list; using {DEFAULT_SEEDS}")
    work = partial(command.generate, Controller(source=args.against), _seeds(args.seeds or DEFAULT_SEEDS))
    return run_documented("conform", args.json, work, command.document)


def _seeds(text: str) -> Sequence[int]:
    try:
        return parse_seeds(text)
    except ValueError as error:
        raise UsageError(str(error), where="--seeds") from None


class _Command:
    def __init__(self, args: argparse.Namespace, controller: Controller) -> None:
        self._args = args
        self._controller = controller
        self._screen = Screen(sys.stdout)
        self._results: list[Result] = []
        self._saved: dict[str, Path] = {}
        self._digests: dict[str, str] = {}
        self._coverage = Coverage()

    def replay(self) -> int:
        recordings = read_recordings(self._args.scenarios, self._args.names)
        self._inspect(self._controller)
        systems = ", ".join(dict.fromkeys(recording.system for recording in recordings))
        self._screen.print(f"{self._controller.name} against recordings of {systems}")
        with self._keeping_differences():
            for recording in recordings:
                self._report(check_recording(recording, self._controller, self._args.out))
        return self._finish()

    def generate(self, reference: Controller, seeds: Sequence[int]) -> int:
        self._inspect(self._controller)
        self._inspect(reference)
        self._screen.print(f"{self._controller.name} against {reference.name}")
        with self._keeping_differences():
            for scenario in map(generate, seeds):
                result = check_against(scenario, self._controller, reference, self._args.out)
                self._coverage.add(coverage_of(result.recording.up_to(result.comparison.steps - 1).scenario))
                self._report(result, *self._save(result))
        for title, names in (("reached", self._reached()), ("never reached", self._never_reached())):
            rows = [(kind.replace("_", " "), ", ".join(found)) for kind, found in names.items() if found]
            self._screen.print(f"{title}, in the terms of the built-in controller:", labelled(rows))
        return self._finish()

    @contextmanager
    def _keeping_differences(self) -> Iterator[None]:
        """After a difference, an error ends the scenarios but does not replace the exit status."""
        try:
            yield
        except OUTPUT_ERRORS as error:
            if exit_status(self._results) != ExitCode.VIOLATED:
                raise
            print_error(error)

    def _inspect(self, controller: Controller) -> None:
        controller.check_available()
        if digest := controller.digest():
            self._digests[controller.name] = digest

    def _save(self, result: Result) -> list[str]:
        """An unknown result is not saved, because its recording may be wrong."""
        if result.outcome is Outcome.UNKNOWN or (result.outcome is Outcome.EQUAL and not self._args.keep_all):
            return []
        try:
            path = save_recording(result.recording.up_to(result.comparison.steps - 1), self._args.out)
        except OSError as error:
            return [f"not saved: {self._args.out} cannot be written: {error.strerror}"]
        self._saved[result.recording.name] = path
        return [f"saved: {path}"]

    def _report(self, result: Result, *more: str) -> None:
        self._results.append(result)
        line = f"{result.recording.name}  {describe.headline(result)}"
        self._screen.print(line, [*describe.detail_lines(result), *more])

    def _finish(self) -> int:
        self._screen.print(not_compared_line())
        counts = Counter(result.outcome for result in self._results)
        self._screen.print(", ".join(f"{outcome}: {count}" for outcome, count in counts.items()))
        return exit_status(self._results)

    def _reached(self) -> dict[str, list[str]]:
        transitions = sorted({combination.transition for combination in self._coverage.combinations})
        return {
            "events": sorted({combination.event for combination in self._coverage.combinations}),
            "partition_transitions": [name for name in transitions if "Partition" in name],
            "replica_transitions": [name for name in transitions if "Replica" in name],
        }

    def _never_reached(self) -> dict[str, list[str]]:
        return {kind: self._coverage.never_reached[kind] for kind in self._reached()}

    def document(self) -> dict[str, Any]:
        coverage = {"reached": self._reached(), "never_reached": self._never_reached()}
        return {
            "controller": self._controller.name,
            "digests": self._digests,
            "scenarios": [self._scenario_document(result) for result in self._results],
            "not_compared": not_compared(),
            "coverage": coverage if self._args.against else None,
        }

    def _scenario_document(self, result: Result) -> dict[str, Any]:
        comparison = result.comparison
        saved = self._saved.get(result.recording.name)
        return {
            "name": result.recording.name,
            "against": result.against,
            "outcome": result.outcome,
            "steps": len(result.recording.scenario.steps),
            "compared": comparison.steps,
            "differences": [
                {
                    "step": difference.step,
                    "what": difference.what,
                    "recorded": difference.recorded,
                    "actual": difference.actual,
                }
                for difference in comparison.differences
            ],
            "deliberate": [
                {"step": excuse.step, "situation": excuse.cause.situation, "scope": scope}
                for scope, excuse in comparison.excused.items()
            ],
            "directory": result.directory and str(result.directory),
            "saved": saved and str(saved),
        }
