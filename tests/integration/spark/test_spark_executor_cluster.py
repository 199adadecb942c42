"""A hunt on a real standalone Spark cluster that loses a worker."""

import json
import os
import re
import selectors
import subprocess
import sys
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.history.shard_summary import SUFFIX, read_summary
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.infra.timing import scaled
from tests.tools.rare_bug import FIRST_FAILING_SEED, MUTANT, write_rare_bug
from tests.tools.spark_cluster import standalone_cluster

pytestmark = pytest.mark.jvm

FIRST_SEED = FIRST_FAILING_SEED - 5
"""The first five seeds hold, so the other worker is still far from the violation when one is killed."""
GATE = """
import os, threading
from pytest_kcontroller.hookspecs import hookimpl

if "spark-cluster" in os.getcwd():  # on a worker: the first task reports where it runs, and hangs
    try:
        os.mkdir({folder!r} + "/taken")
    except FileExistsError:
        pass
    else:
        with open({folder!r} + "/gate", "w") as gate:
            gate.write(os.getcwd())
        threading.Event().wait()

@hookimpl
def kcontroller_faults():
    return []
"""


@pytest.mark.exhaustive
def test_hunt_finds_a_mutant_although_a_worker_is_killed_during_a_task(tmp_path: Path) -> None:
    (tmp_path / "kct_gate.py").write_text(GATE.format(folder=str(tmp_path)))
    os.mkfifo(tmp_path / "gate")
    campaign = str(write_rare_bug(tmp_path / "rare.toml"))
    hunt = ["hunt", campaign, "--mutant", MUTANT, "--from-seed", str(FIRST_SEED), "--max-seconds", "600"]
    options = ["--plugin", "kct_gate", "--json", "--no-shrink", "--executor", "spark"]
    command = [str(Path(sys.executable).with_name("kcontroller")), *hunt, *options]
    with (
        (tmp_path / "gate").open("r+b", buffering=0) as gate,
        standalone_cluster(tmp_path) as cluster,
        subprocess.Popen([*command, *cluster.options], cwd=tmp_path, stdout=subprocess.PIPE) as driver,
    ):
        assert driver.stdout is not None
        try:
            with selectors.PollSelector() as selector:
                for file in (gate, driver.stdout):
                    selector.register(file, selectors.EVENT_READ)
                assert [key.fileobj for key, _ in selector.select(scaled(240))] == [gate]
            (number,) = re.findall(r"spark-cluster/worker-(\d)", gate.read(4096).decode())
            cluster.kill_worker(int(number))
            document = json.loads(driver.communicate(timeout=scaled(240))[0])
        finally:
            driver.kill()
    assert (driver.returncode, document["mutant"]["fate"]) == (1, "found")

    (summary,) = (tmp_path / "runs").glob(f"*{SUFFIX}")
    results = [(row.run["seed"], row.verdicts) for row in read_summary(summary)]
    for path in (tmp_path / "runs").rglob("run.json"):
        results.append((json.loads(path.read_text())["seed"], json.loads(path.with_name("verdicts.json").read_text())))
    seeds = [seed for seed, _ in results]
    assert len(seeds) == len(set(seeds))
    assert sum(seed < document["next_seed"] for seed in seeds) == document["schedules"]
    assert {FIRST_SEED, FIRST_SEED + 1} <= set(seeds)  # the killed task had one of them
    spec = RunSpec.from_file(campaign, backend="sim", mutant=MUTANT, keep=False)
    assert dict(results) == {
        run.spec.seed: run.details for run in search.run(spec, seeds, executor=InProcessExecutor())
    }
