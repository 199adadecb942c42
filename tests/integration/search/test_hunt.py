"""`kcontroller hunt`: workers simulate seeds, and failing runs are rerun, kept and explained."""

import contextlib
import json
import os
import pty
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.rng import MAX_SEED
from tests.tools import cordon
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

CAMPAIGNS = Path(__file__).parents[3] / "chaos" / "campaigns"
PROGRAM = [sys.executable, "-u", "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())", "hunt"]

UNREACHED = """
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.seams import Mutant, seam

@seam("nobody.calls-this")
def step():
    return 1

@hookimpl
def kcontroller_mutants():
    return [Mutant("UNREACHED", "x", "x", (("nobody.calls-this", lambda: 2),))]
"""

BROKEN = """
import os
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Broken(Fault):
    kind = "broken"

    @classmethod
    def generate_random(cls, draw):
        raise ZeroDivisionError("of mine")

    def declared_effects(self):
        return []

    async def inject(self, on):
        print("my last words", flush=True)
        os._exit(7)

    async def observe(self, on):
        return {}

    async def heal(self, on):
        pass

@hookimpl
def kcontroller_faults():
    return [Broken]
"""
GENERATED = """
[campaign]
name = "broken"
duration_s = 8

[generator]
faults = ["broken"]
every_s = [0.1, 1]
"""
EXPLICIT = """
[campaign]
name = "broken"
duration_s = 3

[[faults]]
kind = "broken"
at_s = 1
"""

NEVER_APPLIED = """
[campaign]
name = "waits"
duration_s = 1

[[faults]]
kind = "kill"
target = "controller"
when = "epoch.changed"
"""

TWO_SIZES = """
[campaign]
name = "sizes"
duration_s = 2

[[topics]]
name = "t"
replication_factor = 2

[[faults]]
kind = "kill"
target = "controller"
at_s = 0.5
duration_s = 0.5

[vary.size]
small.cluster.nodes = 2
large.cluster.nodes = {most_nodes}
"""

FAILS_FIRST_TIME = """
import os
import signal
import sys
from dataclasses import dataclass
from pathlib import Path
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.hookspecs import hookimpl

COUNTER = Path(__file__).with_suffix(".played")

@dataclass(frozen=True, kw_only=True)
class Otherwise(Fault):
    kind = "otherwise"

    def declared_effects(self):
        return []

    async def inject(self, on):
        with COUNTER.open("a") as counter:
            counter.write("x")
        if COUNTER.stat().st_size == 1:
            raise EnvironmentFailure("not the first time")
        if os.environ["INTERRUPTED"] and Path(sys.argv[0]).name != "worker.py":
            os.kill(os.getpid(), signal.SIGINT)

    async def observe(self, on):
        return {}

class NeverOtherwise(Invariant):
    \"\"\"No such fault is seen.\"\"\"

    name = "never-otherwise"
    kind = SAFETY
    expected = "no such fault"
    source = "a test"

    def check(self, history):
        if any(event["kind"] == "fault.observed" for event in history.events):
            return Verdict.violated(1, seen="one", where="here", witness={"it": "is"})
        return Verdict.of(1)

@hookimpl
def kcontroller_faults():
    return [Otherwise]

@hookimpl
def kcontroller_invariants():
    return [NeverOtherwise]
"""


BLOCKS_THIRD = """
import threading
from dataclasses import dataclass
from pathlib import Path
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.hookspecs import hookimpl

COUNTER = Path(__file__).with_suffix(".played")

@dataclass(frozen=True, kw_only=True)
class Blocks(Fault):
    kind = "blocks"

    def declared_effects(self):
        return []

    async def inject(self, on):
        with COUNTER.open("a") as counter:
            counter.write("x")
        if COUNTER.stat().st_size == 3:
            threading.Event().wait()
        raise EnvironmentFailure("not here")

    async def observe(self, on):
        return {}

@hookimpl
def kcontroller_faults():
    return [Blocks]
"""


def command(out: Path, *arguments: object) -> list[str]:
    return [*PROGRAM, *map(str, arguments), "--out", str(out)]


def hunt(out: Path, *arguments: object) -> subprocess.CompletedProcess[str]:
    env = {**os.environ, "PYTHONPATH": os.pathsep.join([str(out), os.environ.get("PYTHONPATH", "")])}
    return run_kcontroller("hunt", *arguments, "--no-shrink", "--out", out, timeout=scaled(120), env=env)


def test_mutant_is_found_kept_and_explained(tmp_path: Path) -> None:
    done = hunt(tmp_path, CAMPAIGNS / "zombie.toml", "--mutant", "KAFKA-6082", "--from-seed", 7)
    assert done.returncode == 1, done.stdout + done.stderr
    (run,) = tmp_path.glob("zombie/*")
    assert json.loads((run / "run.json").read_text())["verdict"] == "violated"
    assert not (run / "shrunk.toml").exists()
    assert (run / "history" / "zookeeper.jsonl").stat().st_size
    lines = done.stdout.splitlines()
    assert f"zombie seed 7: violated  {run}" in lines
    assert any(line.startswith("    no-stale-epoch-write: ") for line in lines)
    assert f"    to reproduce: kcontroller replay {run}" in lines
    assert re.fullmatch(r"mutant KAFKA-6082: found \(calls in all runs: store.fence \d+\)", lines[-2])
    on = f"more seeds: kcontroller hunt {CAMPAIGNS / 'zombie.toml'} --from-seed 8 --mutant KAFKA-6082"
    assert lines[-1] == on


@pytest.mark.slow
def test_passing_runs_are_counted_but_not_kept(tmp_path: Path) -> None:
    done = hunt(tmp_path, CAMPAIGNS / "smoke.toml", "--max-runs", 5, "--mutant", "KAFKA-6082", "--jobs", 2)
    assert done.returncode == 0, done.stdout + done.stderr
    assert list(tmp_path.iterdir()) == []
    count, coverage, *never_reached, survived, nothing, more = done.stdout.splitlines()
    assert re.fullmatch(r"coverage: \d+ combinations of .*; never reached:", coverage)
    assert never_reached[0].split()[0] == "events"
    assert nothing == "no violation was found"
    schedules = int(count.split()[0])
    assert schedules == 5
    assert f"survived; it was reached in {schedules} of {schedules} runs" in survived
    found = re.search(r"--from-seed (\d+) ", more)
    assert found is not None
    assert int(found[1]) <= schedules + 1


@pytest.mark.slow
def test_unreached_mutant_is_not_a_survivor(tmp_path: Path) -> None:
    (tmp_path / "my_mutants.py").write_text(UNREACHED)
    done = hunt(
        tmp_path,
        CAMPAIGNS / "smoke.toml",
        "--max-runs",
        2,
        "--plugin",
        "my_mutants",
        "--mutant",
        "UNREACHED",
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "mutant UNREACHED: not reached" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("campaign", "exits", "status", "output"),
    [
        (
            GENERATED,
            7,
            2,
            "cannot be generated: ZeroDivisionError('of mine')\n  -> to reproduce: kcontroller campaign run ",
        ),
        exhaustive(
            EXPLICIT,
            7,
            3,
            "seed 1: the worker process exited with status 7; last lines of its output:\n    my last words",
        ),
        exhaustive(EXPLICIT, 0, 3, "the worker process exited with status 0; last lines"),
    ],
)
def test_error_in_a_run_fails_the_hunt(tmp_path: Path, campaign: str, exits: int, status: int, output: str) -> None:
    (tmp_path / "broken.py").write_text(BROKEN.replace("_exit(7)", f"_exit({exits})"))
    (tmp_path / "broken.toml").write_text(campaign)
    done = hunt(tmp_path, tmp_path / "broken.toml", "--plugin", "broken")
    assert done.returncode == status, done.stdout + done.stderr
    assert output in done.stderr
    assert "--seeds 1 --backend sim --plugin broken" in done.stderr


@pytest.mark.exhaustive
def test_ten_environment_failures_stop_the_hunt(tmp_path: Path) -> None:
    (tmp_path / "waits.toml").write_text(NEVER_APPLIED)
    done = hunt(tmp_path, tmp_path / "waits.toml")
    assert done.returncode == 6, done.stdout + done.stderr
    assert len(list(tmp_path.glob("waits/*"))) == 10
    assert "epoch.changed did not happen in 6 s" in done.stdout
    assert "no violation was found (10 environment)" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(("most_nodes", "schedules"), [(2, 10), (3, 30)], ids=["every seed", "some seeds"])
def test_rejected_topics_stop_the_hunt_only_if_no_seed_holds(tmp_path: Path, most_nodes: int, schedules: int) -> None:
    shutil.copy(cordon.__file__, tmp_path)
    (tmp_path / "sizes.toml").write_text(TWO_SIZES.format(most_nodes=most_nodes))
    options = ["--plugin", "cordon", "--assignment", "cordon", "--max-runs", "30", "--max-seconds", scaled(120)]
    done = hunt(tmp_path, tmp_path / "sizes.toml", *options)
    assert done.returncode == 6, done.stdout + done.stderr
    assert f"{schedules} schedules, " in done.stdout
    assert ("stopped: " in done.stdout) == (schedules == 10)
    assert len(list(tmp_path.glob("sizes/*"))) == 10


@pytest.mark.slow
@pytest.mark.parametrize(
    ("interrupted", "status", "expected"),
    [
        ("", 3, ("otherwise seed 2: violated  ", "more seeds: ")),
        exhaustive("yes", 130, ("otherwise seed 2: violated, but no run directory",)),
    ],
)
def test_nondeterministic_run_does_not_hide_the_violation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, interrupted: str, status: int, expected: tuple[str, ...]
) -> None:
    """Seed 1 is *environment* only in its first run. Reruns execute in the command's own process."""
    monkeypatch.setenv("INTERRUPTED", interrupted)
    (tmp_path / "otherwise.py").write_text(FAILS_FIRST_TIME)
    (tmp_path / "otherwise.toml").write_text(EXPLICIT.replace("broken", "otherwise"))
    done = hunt(tmp_path, tmp_path / "otherwise.toml", "--plugin", "otherwise")
    assert done.returncode == status, done.stdout + done.stderr
    for text in expected:
        assert f"\n{text}" in done.stdout, done.stdout
    if not interrupted:
        assert "seed 1 is not deterministic: it was environment in the hunt, and violated" in done.stderr
        assert len(list(tmp_path.glob("otherwise/*"))) == 2


def test_hunt_without_a_finished_run_exits_5(tmp_path: Path) -> None:
    done = hunt(tmp_path, CAMPAIGNS / "smoke.toml", "--max-seconds", 0)
    assert done.returncode == 5, done.stdout + done.stderr
    assert "no run finished within 0 s" in done.stdout


@pytest.mark.exhaustive
def test_hunt_stops_at_the_largest_seed(tmp_path: Path) -> None:
    done = hunt(tmp_path, CAMPAIGNS / "smoke.toml", "--from-seed", MAX_SEED - 1, "--max-runs", 5)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "2 schedules, " in done.stdout
    assert "smoke.toml --from-seed 0\n" in done.stdout


@pytest.mark.parametrize("option", ["--jobs", "--max-runs", "--max-seconds"])
def test_rejects_negative_limits(tmp_path: Path, option: str) -> None:
    done = hunt(tmp_path, CAMPAIGNS / "smoke.toml", option, "-1")
    assert done.returncode == 2
    assert f"{option}: -1 is too small" in done.stderr


@pytest.fixture
def hunting(tmp_path: Path) -> Iterator[tuple[subprocess.Popen[bytes], list[psutil.Process], int]]:
    """A running hunt, its two workers with their guards, and its terminal, where progress appears every second."""
    arguments = (CAMPAIGNS / "smoke.toml", "--jobs", 2, "--max-seconds", scaled(60))
    master, slave = pty.openpty()
    env = {**os.environ, "TERM": "xterm"}
    with subprocess.Popen(command(tmp_path, *arguments), stdout=slave, env=env) as process:
        os.close(slave)
        output = ""
        while not re.search(r"[1-9]\d* schedule", output):
            output += os.read(master, 4096).decode()
        yield process, psutil.Process(process.pid).children(), master  # a worker may be running git
        process.kill()
    os.close(master)


@pytest.mark.slow
def test_no_worker_outlives_a_killed_hunt(
    hunting: tuple[subprocess.Popen[bytes], list[psutil.Process], int],
) -> None:
    process, workers, _ = hunting
    assert sum("kcontroller_chaos.search.worker" in worker.cmdline() for worker in workers) == 2
    process.kill()
    _, alive = psutil.wait_procs(workers, timeout=scaled(10))
    assert not alive


@pytest.mark.exhaustive
@pytest.mark.parametrize("number", [signal.SIGINT, exhaustive(signal.SIGTERM)])
def test_signal_stops_the_hunt_and_prints_totals(
    hunting: tuple[subprocess.Popen[bytes], list[psutil.Process], int], number: signal.Signals
) -> None:
    process, workers, terminal = hunting
    process.send_signal(number)
    assert process.wait(scaled(10)) == 130
    _, alive = psutil.wait_procs(workers, timeout=scaled(10))
    assert not alive
    assert re.search(r"schedules?, .* times real time\r\n", read_remaining(terminal)), "the last line is complete"


@pytest.mark.exhaustive
def test_interrupted_hunt_reports_its_failures(tmp_path: Path) -> None:
    (tmp_path / "blocks.py").write_text(BLOCKS_THIRD)
    (tmp_path / "blocks.toml").write_text(EXPLICIT.replace("broken", "blocks"))
    master, slave = pty.openpty()
    env = {**os.environ, "TERM": "xterm", "PYTHONPATH": str(tmp_path)}
    arguments = command(tmp_path, tmp_path / "blocks.toml", "--plugin", "blocks", "--max-seconds", scaled(60))
    with subprocess.Popen(arguments, stdout=slave, stderr=slave, env=env) as process:
        os.close(slave)
        output = ""
        while "2 schedules, " not in output:
            output += os.read(master, 4096).decode()
        process.send_signal(signal.SIGINT)
        assert process.wait(scaled(10)) == 130
    output = read_remaining(master)
    os.close(master)
    for seed in (1, 2):
        assert f"blocks seed {seed}: environment, but no run directory was saved\r\n" in output, output
        assert f"blocks.toml --seeds {seed} --backend sim" in output


def read_remaining(terminal: int) -> str:
    """Reads the remaining output after the terminal's other end was closed."""
    output = b""
    with contextlib.suppress(OSError):  # Linux signals the end with EIO
        while piece := os.read(terminal, 1 << 16):
            output += piece
    return output.decode()


@pytest.mark.exhaustive
def test_violation_is_reported_even_if_it_cannot_be_saved(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "runs").write_text("no folder")
    zombie = str(CAMPAIGNS / "zombie.toml")
    assert main(["hunt", zombie, "--mutant", "KAFKA-6082", "--from-seed", "7", "--out", str(tmp_path / "runs")]) == 1
    output = capsys.readouterr()
    assert "zombie seed 7: violated, but no run directory was saved" in output.out
    assert "--seeds 7 --backend sim --mutant KAFKA-6082" in output.out
    assert "cannot create a run directory" in output.err


@pytest.mark.exhaustive
def test_shrink_seconds_limits_shrinking_and_keeps_the_finding(tmp_path: Path) -> None:
    options = ("--mutant", "KAFKA-6082", "--jobs", 1, "--max-runs", 1, "--shrink-seconds", "0.000001")
    ran = run_kcontroller("hunt", CAMPAIGNS / "zombie.toml", *options, cwd=tmp_path)
    assert ran.returncode == 1 and "not shrunk: --shrink-seconds is too small" in ran.stdout, ran.stdout + ran.stderr
    assert len(list(tmp_path.glob("runs/*/*/verdicts.json"))) == 1
