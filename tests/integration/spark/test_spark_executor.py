"""`SparkExecutor` and `--executor spark` in local mode, with one Spark session."""

import itertools
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any

import jsonschema
import psutil
import pytest
from pyspark.sql import SparkSession

from kcontroller_chaos import search
from kcontroller_chaos.history.shard_summary import SUFFIX, PackedRun, read_summary
from kcontroller_chaos.runner.provenance import provenance
from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary
from kcontroller_reports import SparkExecutor
from kcontroller_reports.spark import executor, session, task_plugins
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns import executors, report
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, NotOnThisBackend, UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.plugin.versions import _versions
from tests.tools.rare_bug import FIRST_FAILING_SEED, MUTANT, write_rare_bug

SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
HEAD = '[campaign]\nname = "tiny"\nduration_s = 1\n[cluster]\nnodes = 1\n[[topics]]\nname = "t"\n'
TINY = RunSpec(campaign=HEAD + '[[faults]]\nkind = "pause"\nat_s = 0.5\nduration_s = 0.1\n', backend="sim", keep=False)
PROBE = replace(TINY, campaign=HEAD + '[[faults]]\nkind = "probe"\nat_s = 0.5\n', plugins=("kct_sent.probe",))
PLUGIN = """
import os, signal, threading
from dataclasses import dataclass
from importlib.resources import files
from kct_beside import WORD
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Probe(Fault):
    kind = "probe"

    def declared_effects(self):
        return []

    async def inject(self, on):
        print(WORD, files("kct_sent").joinpath("data.txt").read_text(), os.environ.get("KC_TIMEOUT_SCALE"), __file__)
        if os.environ.get("PROBE") == "exit":
            os._exit(7)
        if driver := os.environ.get("INTERRUPT"):
            print(os.getpid(), file=open(os.environ["PID_FILE"], "w"), flush=True)
            os.kill(int(driver), signal.SIGINT)
            threading.Event().wait()

    async def observe(self, on):
        return {}

@hookimpl
def kcontroller_faults():
    return [Probe]
"""
NO_HOOKS = "from pytest_kcontroller.hookspecs import hookimpl\n@hookimpl\ndef kcontroller_faults():\n    return []\n"


@pytest.fixture(scope="module")
def spark() -> Iterator[SparkSession]:
    with session.spark_session(master="local[2]") as started:
        yield started


@pytest.fixture(scope="module")
def plugins(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("plugins")
    (folder / "kct_sent").mkdir()
    files = {"kct_sent/__init__.py": "", "kct_sent/probe.py": PLUGIN, "kct_sent/data.txt": "data"}
    for name, text in (files | {"kct_beside.py": "WORD = 'beside'", "kct_unused.py": ""}).items():
        (folder / name).write_text(text)
    return folder


@pytest.fixture(autouse=True)
def project(tmp_path: Path, plugins: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(plugins)
    monkeypatch.chdir(tmp_path)


def rows(out: str = "runs") -> list[PackedRun]:
    return [row for file in Path(out).glob(f"*{SUFFIX}") for row in read_summary(file)]


@pytest.fixture
def command(spark: SparkSession, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Any:
    """Runs a command with the shared session, and returns its status and its JSON document."""
    for module in (executors, report):
        monkeypatch.setattr(module, "spark_session", lambda *_, **__: nullcontext(spark))

    def run(line: str) -> tuple[int, dict[str, Any]]:
        status = main([*line.split(), "--json"])
        jsonschema.validate(document := json.loads(capsys.readouterr().out), SCHEMA)
        return status, document

    return run


@pytest.mark.slow
def test_results_and_directories_equal_local_ones(spark: SparkSession) -> None:
    spec = replace(TINY, keep=True)
    remote = search.run(spec, range(7), executor=SparkExecutor(spark))
    local = search.run(spec, range(7), executor=InProcessExecutor())
    assert [(run.spec, run.details) for run in remote] == [(run.spec, run.details) for run in local]
    ours, theirs = local[0].directory, remote[0].directory
    assert ours is not None and theirs is not None
    assert {path.relative_to(ours) for path in ours.rglob("*")} == {
        path.relative_to(theirs) for path in theirs.rglob("*")
    }
    run = json.loads((theirs / "run.json").read_text())
    assert (run["run"], run["commit"]) == (theirs.name, provenance()["commit"])
    assert rows() == []


@pytest.mark.exhaustive
def test_campaign_run_packs_what_held_and_keeps_failures_that_replay(command: Any) -> None:
    file, seeds = write_rare_bug(Path("rare.toml")), f"{FIRST_FAILING_SEED - 3}..{FIRST_FAILING_SEED}"
    status, document = command(f"campaign run {file} --backend sim --mutant {MUTANT} --seeds {seeds} --executor spark")
    held = [run for run in document["runs"] if run["verdict"] == "held"]
    failed = [run for run in document["runs"] if run["verdict"] != "held"]
    assert status == 1 and held and failed
    assert sorted(row.run["seed"] for row in rows()) == [run["seed"] for run in held]
    assert all(run["directory"] is None and "campaign run" in run["replay"] for run in held)
    assert {str(file.parent) for file in Path("runs").rglob("run.json")} == {run["directory"] for run in failed}
    replayed = search.replay(failed[0]["directory"], out="replays", executor=InProcessExecutor())
    assert replayed.details == json.loads(Path(failed[0]["directory"], "verdicts.json").read_text())


@pytest.mark.exhaustive
def test_report_counts_each_seed_of_a_hunt_once(command: Any) -> None:
    # Seed 6 has racks, and so another setup.
    status, hunt = command("hunt builtin:explore --mutant KAFKA-1188 --max-runs 5 --no-shrink --executor spark")
    assert status == 1
    assert hunt["coverage"]["combinations"] and "BrokerChange" not in hunt["coverage"]["never_reached"]["events"]
    assert main(["report", "runs", "-o", "report"]) == 0
    runs = json.loads(Path("report/summary.json").read_text())["results"]
    assert len({run["seed"] for run in runs}) == len(runs)
    assert sum(run["seed"] < hunt["next_seed"] for run in runs) == hunt["counted"]["held"] + 1
    assert [run["seed"] for run in runs if run["verdict"] != "held"] == [hunt["runs"][0]["seed"]]
    assert len({run["setup"] for run in runs}) == 1


@pytest.mark.exhaustive
def test_comparison_equals_the_local_one(command: Any) -> None:
    Path("tiny.toml").write_text(TINY.campaign)
    line = "compare tiny.toml --b selectors.offline=least-loaded --seeds 1..3"
    assert command(f"{line} --executor spark")[1]["comparison"] == command(f"{line} --jobs 1")[1]["comparison"]
    assert len({row.directory for row in rows()}) == 6


@pytest.mark.exhaustive
def test_local_plugin_and_timeout_scale_reach_the_worker(
    spark: SparkSession, plugins: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "7.5")
    (run,) = SparkExecutor(spark).run([PROBE])
    *words, file = run.output.split()
    assert words == ["beside", "data", "7.5"]
    assert not Path(file).is_relative_to(plugins)
    assert "kct_unused.py" not in task_plugins.collect(PROBE.plugins)[1]


@pytest.mark.exhaustive
def test_crashing_plugin_gives_the_local_error_after_the_finished_runs(spark: SparkSession) -> None:
    Path("campaign.toml").write_text(PROBE.campaign)
    crash = replace(PROBE, seed=2, env={"PROBE": "exit"})
    finished: list[RunSummary] = []
    with pytest.raises(KControllerError) as remote:
        finished.extend(SparkExecutor(spark, jobs=1).run(itertools.chain([PROBE, crash], itertools.repeat(PROBE))))
    with pytest.raises(KControllerError) as local:
        search.run(crash)
    assert [run.spec for run in finished] == [PROBE]
    first, _output, hint = str(remote.value).splitlines()
    assert (remote.type, [first, hint]) == (local.type, str(local.value).splitlines()[::2])


@pytest.mark.exhaustive
def test_ctrl_c_cancels_a_hanging_run_and_leaves_the_rows(spark: SparkSession, tmp_path: Path) -> None:
    hang = replace(PROBE, seed=2, env={"INTERRUPT": str(os.getpid()), "PID_FILE": str(tmp_path / "pid")})
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            list(SparkExecutor(spark, jobs=1, pack=True).run([PROBE, hang]))
    finally:
        signal.signal(signal.SIGINT, before)
    assert [row.run["seed"] for row in rows()] == [1]
    if psutil.pid_exists(pid := int(Path("pid").read_text())):
        subprocess.run(["tail", f"--pid={pid}", "-f", os.devnull], check=True, timeout=scaled(30))


@pytest.mark.exhaustive
def test_endless_specs_are_read_lazily_and_time_out(spark: SparkSession) -> None:
    seeds = itertools.count()
    runs = SparkExecutor(spark).run(replace(TINY, seed=seed) for seed in seeds)
    next(runs)
    runs.close()
    assert next(seeds) == 2
    assert list(SparkExecutor(spark).run(itertools.repeat(TINY), timeout_s=0.001)) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("entry_point", [False, True])
def test_installed_plugin_that_a_worker_lacks_is_named(
    spark: SparkSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, entry_point: bool
) -> None:
    (info := tmp_path / "site/kct_dist-1.2.dist-info").mkdir(parents=True)
    (info / "METADATA").write_text("Name: kct-dist\nVersion: 1.2\n")
    (info / "top_level.txt").write_text("kct_dist\n")
    (info / "entry_points.txt").write_text("[kcontroller]\nmine = kct_dist\n" if entry_point else "")
    (info.parent / "kct_dist.py").write_text(NO_HOOKS)
    monkeypatch.syspath_prepend(info.parent)
    _versions.cache_clear()
    try:
        with pytest.raises(
            EnvironmentFailure, match=r"Spark worker \S+ .*plugin .* is missing there and .*1\.2 on the"
        ):
            list(SparkExecutor(spark).run([replace(TINY, plugins=() if entry_point else ("kct_dist",))]))
    finally:
        _versions.cache_clear()


@pytest.mark.slow
def test_other_build_and_other_backend_are_rejected(spark: SparkSession, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(NotOnThisBackend, match="'process' cannot run on Spark"):
        list(SparkExecutor(spark).run([replace(TINY, backend="process", keep=True)]))
    monkeypatch.setattr(task_plugins, "_build", lambda: "9.9")
    with pytest.raises(EnvironmentFailure, match=r"pytest-kcontroller is .* there and 9\.9 on the driver"):
        list(SparkExecutor(spark).run([TINY]))


@pytest.mark.exhaustive
def test_task_names_this_package_if_python_lacks_it(tmp_path: Path) -> None:
    from pyspark import cloudpickle

    shutil.copytree(Path(cloudpickle.__file__).parent, tmp_path / "pyspark/cloudpickle")
    program = "import pickle, sys; print(pickle.load(sys.stdin.buffer)([]))"
    task = cloudpickle.dumps(executor._task_function((), False))
    result = subprocess.run([sys.executable, "-E", "-S", "-c", program], input=task, capture_output=True, check=True)
    assert b"pytest-kcontroller is missing there" in result.stdout


def test_conftest_is_sent_with_its_path_and_a_large_plugin_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    Path("checks").mkdir()
    Path("checks/conftest.py").write_text(NO_HOOKS)
    assert task_plugins.collect(["checks/conftest.py"]) == ([], {"checks/conftest.py": NO_HOOKS.encode()})
    monkeypatch.setattr(task_plugins, "MAX_BYTES", 10)
    with pytest.raises(UsageError, match="too large"):
        task_plugins.collect(["checks/conftest.py"])


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("campaign run builtin:smoke --executor spark", "backend 'process' cannot run on Spark"),
        ("compare builtin:smoke --b assignment=striped --backend process --executor spark", "cannot run on Spark"),
        ("hunt builtin:smoke --master local", "--master: applies only to Spark"),
        ("hunt builtin:smoke --conf spark.a=b", "--conf: applies only to Spark"),
        ("hunt builtin:smoke --executor spark --conf a", "not KEY=VALUE"),
    ],
)
def test_contradicting_options_are_rejected(line: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(line.split()) == 2
    assert message in capsys.readouterr().err
