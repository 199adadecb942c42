"""What the harness measures about its host, and output that cannot be written."""

import contextlib
import os
import signal
import time
from pathlib import Path

import pytest

from kcontroller_chaos.backends import host_watch
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import EnvironmentFailure, InvariantError
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

VIOLATED = ["campaign", "run", "builtin:zombie", "--backend", "sim", "--mutant", "KAFKA-6082"]


@pytest.mark.slow
@pytest.mark.parametrize("options", [["--seeds", "1..2"], exhaustive(["--seeds", "1", "--json"])], ids=["text", "json"])
def test_a_full_stdout_does_not_replace_the_verdict(tmp_path, capsys, options):
    with Path("/dev/full").open("w") as full, contextlib.redirect_stdout(full):
        assert main([*VIOLATED, *options, "--out", str(tmp_path)]) == 1
    assert "standard output could not be written: No space left on device" in capsys.readouterr().err


def test_unwritable_results_do_not_replace_the_verdict(tmp_path, capsys, monkeypatch):
    create = RunDirectory.create

    def create_on_a_full_disk(*args, **facts):
        run = create(*args, **facts)
        for name in ("verdicts", "timeline", "run"):
            (run.path / f"{name}.json.part").symlink_to("/dev/full")
        return run

    monkeypatch.setattr(RunDirectory, "create", create_on_a_full_disk)
    assert main([*VIOLATED, "--seeds", "1", "--out", str(tmp_path)]) == 1
    assert capsys.readouterr().out.count(".json could not be written: No space left on device") == 3


class Never(Invariant):
    name, kind, expected, source = "never", LIVENESS, "the impossible", "this test"

    def check(self, history):
        return Verdict.violated(1, seen="it did not happen", where="the end", witness={"path": "/a"})


@pytest.mark.exhaustive
@pytest.mark.kcontroller(nodes=1)
def test_the_harness_measures_its_host(kcluster, monkeypatch):
    def stalls():
        return [one for one in kcluster._run.history().of("host.stalled") if one["part"] == "zookeeper"] or None

    zookeeper = kcluster._cluster.zookeeper.servers[1]._pid
    os.kill(zookeeper, signal.SIGSTOP)
    try:
        time.sleep(scaled(1))  # noqa: TID251 - the stall itself
    finally:
        os.kill(zookeeper, signal.SIGCONT)
    wait_until(stalls, "the stall is recorded")

    kcluster.wait_until_converged()
    with pytest.raises(InvariantError):
        kcluster.check(own=[Never()])
    monkeypatch.setattr(host_watch, "MIN_FREE_BYTES", 2**63)
    wait_until(lambda: kcluster._run.history().of("host.disk-full") or None, "the full disk is recorded")
    with pytest.raises(EnvironmentFailure, match="the host's disk was full"):
        kcluster.check(own=[Never()])
