"""The public API of `kcontroller_chaos.search`, with simulated runs."""

import errno
import hashlib
import itertools
import json
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from kcontroller_chaos import search
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import InProcessExecutor, LocalExecutor, RunSpec, RunSummary, StoredRun
from kcontroller_chaos.search.worker import error_response
from pytest_kcontroller.errors import ExitCode, KControllerError, UsageError
from pytest_kcontroller.runtime.rng import MAX_SEED
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

ZOMBIE = Path(__file__).parents[3] / "chaos/campaigns/zombie.toml"
HEAD = '[campaign]\nname = "tiny"\nduration_s = 1\nseeds = "4..6"\n[cluster]\nnodes = 1\n[[topics]]\nname = "t"\n'
TINY = RunSpec(campaign=HEAD + '[[faults]]\nkind = "pause"\nat_s = 0.5\nduration_s = 0.1\n', backend="sim", keep=False)
PROBE = replace(TINY, campaign=HEAD + '[[faults]]\nkind = "probe"\nat_s = 0.5\n', plugins=("kct_probe",))
PLUGIN = """
import os, threading
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Probe(Fault):
    kind = "probe"

    def declared_effects(self):
        return []

    async def inject(self, on):
        print(os.getpid(), os.environ.get("PROBE"))
        if os.environ.get("PROBE") == "exit":
            os._exit(7)
        if os.environ.get("PROBE") == "hang":
            threading.Event().wait()
        if os.environ.get("PROBE") == "debug":
            print("x" * 100_000)
            breakpoint()

    async def observe(self, on):
        return {}

@hookimpl
def kcontroller_faults():
    return [Probe]
"""


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kct_probe.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)


def workers() -> list[psutil.Process]:
    children = [child for child in psutil.Process().children() if child.status() != psutil.STATUS_ZOMBIE]
    return [child for child in children if "kcontroller_chaos.search.worker" in child.cmdline()]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_spec_survives_json_without_its_file(encoding: str) -> None:
    data = TINY.campaign.replace("\n", "\r\n").encode(encoding)
    Path("tiny.toml").write_bytes(data)
    spec = RunSpec.from_file("tiny.toml", backend="sim", out="here", selectors={"offline": {"name": "offline"}})
    Path("tiny.toml").unlink()
    copy = RunSpec.from_json(spec.to_json())
    assert copy == spec and copy.name == "tiny seed 4"
    assert copy.load_campaign().sha256 == hashlib.sha256(TINY.campaign.encode()).hexdigest()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"seed": -1}, "not a valid seed"),
        ({"seed": "1"}, "use an integer"),
        ({"plugins": "mine"}, "sequence of module names"),
        ({"backend": "process"}, "always writes a run directory"),
    ],
)
def test_spec_rejects_invalid_fields(changes: dict[str, object], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        replace(TINY, **changes)  # type: ignore[arg-type]


def test_summary_and_stored_spec_survive_json() -> None:
    (summary,) = search.run(replace(TINY, keep=True), executor=InProcessExecutor())
    copy = RunSummary.from_json(summary.to_json())
    assert copy.to_json() == summary.to_json() and copy.spec == summary.spec
    assert copy.verdict is Outcome.HELD and copy.exit_code is ExitCode.OK
    assert copy.directory is not None
    stored = StoredRun.load(copy.directory).spec
    assert stored.schedule is not None and RunSpec.from_json(stored.to_json()) == stored


def test_in_process_executor_works_outside_the_main_thread() -> None:
    with ThreadPoolExecutor() as threads:
        (summary,) = threads.submit(search.run, replace(TINY, keep=True), executor=InProcessExecutor()).result()
    assert summary.verdict == Outcome.HELD


def test_hunt_runs_each_seed_once_and_stops_at_the_largest() -> None:
    seeds: list[int] = []
    spec = replace(TINY, seed=MAX_SEED - 2)
    result = search.hunt(spec, executor=InProcessExecutor(), on_run=lambda run: seeds.append(run.spec.seed))
    assert seeds == [MAX_SEED - 2, MAX_SEED - 1, MAX_SEED]
    assert (result.counts, result.next_seed, result.violation, result.exit_code) == ({"held": 3}, 0, None, ExitCode.OK)
    assert not Path("runs").exists()


@pytest.mark.exhaustive
def test_hunt_replay_and_shrink_print_nothing(capfd: pytest.CaptureFixture[str]) -> None:
    with LocalExecutor() as executor:
        found = search.hunt(RunSpec.from_file(ZOMBIE, mutant="KAFKA-6082"), max_seconds=None, executor=executor)
        assert found.violation is not None and found.mutant_result == "found"
        directory = found.violation.directory
        assert directory is not None
        assert StoredRun.load(directory).reproduced_by(search.replay(directory, executor=executor))
        shrunk = search.shrink(directory, executor=executor)
        assert shrunk.exported is not None and shrunk.run is not None
        assert shrunk.invariant in search.run(shrunk.exported, executor=executor)[0].violated
    assert tuple(capfd.readouterr()) == ("", "")
    assert workers() == []


@pytest.mark.slow
def test_workers_give_the_same_results_as_this_process() -> None:
    local = search.run(TINY, range(5), executor=InProcessExecutor())
    with LocalExecutor(jobs=2) as executor:
        parallel = search.run(TINY, range(5), executor=executor)
        assert len(workers()) == 2
    assert [run.spec.seed for run in parallel] == [0, 1, 2, 3, 4]
    assert [json.dumps(run.details) for run in parallel] == [json.dumps(run.details) for run in local]


@pytest.mark.slow
def test_worker_is_reused_until_the_environment_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    with LocalExecutor() as executor:
        first, second = (run.output.split() for run in executor.run([replace(PROBE, env={"PROBE": "a"}), PROBE]))
        monkeypatch.setenv("PROBE", "b")
        third = search.run(PROBE, executor=executor)[0].output.split()
    assert (first[1], second[1], third[1]) == ("a", "None", "b")
    assert str(os.getpid()) != first[0] == second[0] != third[0]


@pytest.mark.exhaustive
def test_worker_skips_a_breakpoint_and_marks_omitted_output() -> None:
    with LocalExecutor() as executor:
        (run,) = executor.run([replace(PROBE, env={"PROBE": "debug"})])
    first, _, last = run.output.splitlines()
    assert "bytes omitted" in first
    assert "breakpoint() is skipped" in last
    assert run.verdict == Outcome.HELD


@pytest.mark.slow
def test_crash_stops_new_runs_and_is_raised_after_active_ones() -> None:
    finished: list[int] = []
    specs = [replace(PROBE, seed=1, env={"PROBE": "exit"}), replace(PROBE, seed=2)]
    with LocalExecutor(jobs=2) as executor, pytest.raises(KControllerError, match=r"tiny seed 1: .* with status 7"):
        finished.extend(run.spec.seed for run in executor.run(itertools.chain(specs, itertools.repeat(PROBE))))
    assert 2 in finished


@pytest.mark.exhaustive
def test_timeout_and_close_abandon_runs_and_read_specs_lazily() -> None:
    submitted: list[int] = []

    def endless(spec: RunSpec) -> Iterator[RunSpec]:
        for seed in itertools.count():
            submitted.append(seed)
            yield replace(spec, seed=seed)

    with LocalExecutor() as executor:
        runs = executor.run(endless(PROBE))
        next(runs)
        runs.close()
        assert submitted == [0]
        assert list(executor.run(endless(replace(PROBE, env={"PROBE": "hang"})), timeout_s=0.5)) == []
        assert workers() == []


@pytest.mark.slow
def test_run_on_a_real_cluster_executes_alone() -> None:
    """The real run is invalid, so it fails as soon as it starts, and nothing starts after a failure."""
    specs = [
        replace(TINY, seed=1),
        replace(TINY, backend="process", keep=True, mutant="KAFKA-0"),
        replace(TINY, seed=3),
    ]
    with LocalExecutor(jobs=3) as executor:
        runs = executor.run(specs)
        assert next(runs).spec.seed == 1
        assert len(workers()) == 1
        with pytest.raises(UsageError, match="KAFKA-0"):
            next(runs)


def test_run_in_memory_has_the_run_json_of_a_stored_run() -> None:
    in_memory, stored = InProcessExecutor().run([TINY, replace(TINY, keep=True)])
    assert in_memory.run_json is not None and stored.directory is not None
    times = dict.fromkeys(("run", "started", "ended"))
    assert {**in_memory.run_json, **times} == json.loads((stored.directory / "run.json").read_text()) | times
    assert in_memory.run_json["started"] <= in_memory.run_json["ended"]


@pytest.mark.slow
def test_invalid_spec_is_a_usage_error_from_a_worker() -> None:
    with pytest.raises(UsageError, match=r"tiny seed 1: .*KAFKA-0"):
        search.run(replace(TINY, mutant="KAFKA-0"))


class UnprintableError(Exception):
    def __str__(self) -> str:
        raise ValueError


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (UsageError("the fault cannot be generated"), ExitCode.USAGE),
        exhaustive(SystemExit(0), ExitCode.USAGE),
        exhaustive(OSError(errno.ENOSPC, "No space left on device"), ExitCode.ENVIRONMENT),
        (OSError(errno.EIO, "Input/output error"), ExitCode.ENVIRONMENT),
        exhaustive(OSError(errno.EACCES, "Permission denied"), ExitCode.INTERNAL),
        exhaustive(ZeroDivisionError("a bug"), ExitCode.INTERNAL),
        (UnprintableError(), ExitCode.INTERNAL),
    ],
)
def test_worker_errors_keep_their_exit_code(error: BaseException, code: ExitCode) -> None:
    assert error_response(error).startswith(f'{code} "')
