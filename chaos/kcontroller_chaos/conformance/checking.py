"""The verdict for one scenario: whether a controller does what a recording shows, or what another controller does."""

import asyncio
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path

from kcontroller_chaos.backends import kafka, process
from kcontroller_chaos.backends.sim import mutant_of
from kcontroller_chaos.conformance.comparison import Comparison, compare
from kcontroller_chaos.conformance.differences import Aspect
from kcontroller_chaos.conformance.player import Expectation, Player
from kcontroller_chaos.conformance.real import run_real
from kcontroller_chaos.conformance.recordings import Entry, Recording, Scenario
from kcontroller_chaos.conformance.scene import QUIET_S, SETTINGS
from kcontroller_chaos.conformance.simulated import run_simulated
from kcontroller_chaos.search.coverage import RunCoverage
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.controller.probe import tracing
from pytest_kcontroller.errors import EnvironmentFailure, ExitCode, UsageError
from pytest_kcontroller.infra.kafka import inspection
from pytest_kcontroller.infra.kafka.sources import parse_source
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.platforms import SIM_OPTION, require_linux


class Outcome(StrEnum):
    EQUAL = "equal"
    DIFFERS = "differs"
    NEVER_SETTLES = "never settles"
    UNKNOWN = "unknown"
    """A controller gave different results in two plays, a request got no response from either controller, or a
    deliberate difference showed a third behaviour. That can be right: a controller may fix only one of Kafka's bugs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Controller:
    """A controller to play scenarios on."""

    source: str | None = None
    """A Kafka release, `jars:DIR`, `image:NAME` or `command:CMD`. None is the built-in controller."""
    mutant: str | None = None
    processes: bool = False
    """Whether the built-in controller runs as processes instead of in simulation."""

    def __post_init__(self) -> None:
        """Raises UsageError for an invalid source."""
        if self.source is not None:
            if parse_source(self.source).is_kraft:
                raise UsageError(f"{self.name} has no ZooKeeper mode", hint="use Kafka 3.9 or older")
            if self.mutant is not None:
                raise UsageError(f"{self.name} has no mutants", hint="use a mutant only with the built-in controller")

    @property
    def name(self) -> str:
        if self.source is None:
            return f"built-in with {self.mutant}" if self.mutant else "built-in"
        source = parse_source(self.source)
        return f"kafka-{source.value}" if source.kind == "release" else self.source

    @property
    def simulated(self) -> bool:
        return self.source is None and not self.processes

    @property
    def _settings(self) -> ClusterSettings:
        return replace(SETTINGS, kafka_release=self.source, mutant=self.mutant)

    def check_available(self) -> None:
        """Raises UsageError or EnvironmentFailure if the controller cannot run here."""
        mutant_of(self._settings)
        if not self.simulated:
            require_linux(
                "a controller with real processes",
                instead=f"use the built-in controller, which is simulated as with {SIM_OPTION}",
            )
            (process if self.source is None else kafka).check(None, self.source)

    def digest(self) -> str | None:
        """Returns the checksum of the user's jars, or the id of the image. Other controllers have none."""
        return None if self.source is None else inspection.digest(parse_source(self.source))

    def play(
        self, scenario: Scenario, directory: Path, expected: Expectation | None = None, quiet_s: float = QUIET_S
    ) -> list[Entry]:
        """Returns the log of a play on a new cluster, whose files go to `directory`. Raises EnvironmentFailure."""
        directory.mkdir(parents=True)
        if self.simulated:
            return run_simulated(lambda testbed: Player(testbed, scenario, expected).run(), directory, self._settings)
        playing = run_real(
            lambda testbed: Player(testbed, scenario, expected, scaled(quiet_s)).run(), directory, self._settings
        )
        return asyncio.run(playing)


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    recording: Recording
    controller: str
    """The name of the controller that was compared with the recording."""
    outcome: Outcome
    comparison: Comparison
    unstable: str = ""
    """For UNKNOWN, the name of the controller whose plays disagreed, if any."""
    directory: Path | None = None
    """The logs of the nodes, unless the outcome is EQUAL. Simulated nodes have none."""

    @property
    def against(self) -> str:
        """The name of the controller on the `recorded` side of the differences."""
        return Controller().name if self.comparison.third_behaviour else self.recording.system


def exit_status(results: Sequence[Result]) -> ExitCode:
    outcomes = {result.outcome for result in results}
    if outcomes & {Outcome.DIFFERS, Outcome.NEVER_SETTLES}:
        return ExitCode.VIOLATED
    return ExitCode.UNKNOWN if Outcome.UNKNOWN in outcomes else ExitCode.OK


def check_recording(recording: Recording, controller: Controller, out: Path) -> Result:
    """Plays a recording's scenario on the controller. Raises EnvironmentFailure."""
    with _new_directory(out, recording.name) as directory:
        return _kept_unless_equal(_check(recording, controller, directory), directory)


def check_against(scenario: Scenario, controller: Controller, reference: Controller, out: Path) -> Result:
    """Records a scenario on `reference`, and checks the controller against that. Raises EnvironmentFailure."""
    with _new_directory(out, scenario.name) as directory:
        log = reference.play(scenario, directory / "reference", quiet_s=2 * QUIET_S)
        recording = Recording(scenario, reference.name, log)
        result = _check(recording, controller, directory)
        if any(difference.aspect is not Aspect.AUDIT for difference in result.comparison.differences):
            again = _play(recording.up_to(result.comparison.steps - 1), reference, directory / "reference-again", 2)
            if not _repeats(again):
                result = replace(result, outcome=Outcome.UNKNOWN, unstable=reference.name)
        return _kept_unless_equal(result, directory)


def coverage_of(scenario: Scenario) -> RunCoverage:
    """Returns the events and transitions that a scenario reaches in the built-in controller."""
    with tracing(lambda: 0) as steps:
        _play_builtin(scenario)
    reached = sorted({(event, transition, "") for _, event, transition in steps})
    return {"combinations": [list(combination) for combination in reached], "faults": {}, "admin_actions": {}}


def _check(recording: Recording, controller: Controller, directory: Path) -> Result:
    """A real controller's difference counts only if a second, slower play has one at that step: machines stall."""
    is_builtin = controller.source is None and controller.mutant is None
    builtin = None if is_builtin else _play_builtin(recording.up_to(len(recording.log) - 1).scenario)
    comparison = _play(recording, controller, directory / "controller", 1, builtin)
    result = Result(recording=recording, controller=controller.name, outcome=Outcome.EQUAL, comparison=comparison)
    if not comparison.differences:
        return replace(result, outcome=Outcome.UNKNOWN) if comparison.unanswered else result
    if not controller.simulated:
        shortened = recording.up_to(comparison.steps - 1)
        comparison = _play(shortened, controller, directory / "controller-again", 2, builtin)
        if not comparison.differences or comparison.steps != result.comparison.steps:
            return replace(result, outcome=Outcome.UNKNOWN, unstable=controller.name)
    if comparison.third_behaviour:
        return replace(result, outcome=Outcome.UNKNOWN, comparison=comparison)
    restless = comparison.differences[0].aspect is Aspect.SETTLING
    return replace(result, outcome=Outcome.NEVER_SETTLES if restless else Outcome.DIFFERS, comparison=comparison)


def _play_builtin(scenario: Scenario) -> list[Entry]:
    with tempfile.TemporaryDirectory() as directory:
        return Controller().play(scenario, Path(directory) / "cluster")


def _play(
    recording: Recording, controller: Controller, directory: Path, slowness: int, builtin: Sequence[Entry] | None = None
) -> Comparison:
    scenario = recording.up_to(len(recording.log) - 1).scenario
    agreed = Comparison()

    def is_expected(log: Sequence[Entry]) -> bool:
        """The player may still replace the last entry. The earlier ones are final, and were as expected."""
        nonlocal agreed
        agreed = compare(recording, log[:-1], builtin, agreed)
        return not compare(recording, log, builtin, agreed).differences

    return compare(recording, controller.play(scenario, directory, is_expected, slowness * QUIET_S), builtin, agreed)


def _repeats(again: Comparison) -> bool:
    """Whether a controller did what its own recording shows, including that it never settled."""
    return all(
        difference.aspect is Aspect.SETTLING and difference.recorded == difference.actual
        for difference in again.differences
    )


@contextmanager
def _new_directory(out: Path, name: str) -> Iterator[Path]:
    existed = out.exists()
    try:
        out.mkdir(parents=True, exist_ok=True)
        directory = Path(tempfile.mkdtemp(prefix=f"{name}-logs-", dir=out))
    except OSError as error:
        hint = "choose another directory"
        raise EnvironmentFailure(f"cannot be written: {error.strerror}", where=str(out), hint=hint) from None
    try:
        yield out / directory.name
    except KeyboardInterrupt:
        shutil.rmtree(directory, ignore_errors=True)
        raise
    finally:
        if not existed:
            with suppress(OSError):  # it is not empty
                out.rmdir()


def _kept_unless_equal(result: Result, directory: Path) -> Result:
    if result.outcome is not Outcome.EQUAL and any(path.is_file() for path in directory.rglob("*")):
        return replace(result, directory=directory)
    shutil.rmtree(directory)
    return result
