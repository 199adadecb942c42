"""An applied fault is observed however a user's program reacts, and a fault that was not applied is not."""

import sys

import pytest

from kcontroller_chaos.faults.bounce import Bounce
from kcontroller_chaos.faults.expiry_storm import ExpiryStorm
from kcontroller_chaos.faults.graceful_stop import GracefulStop
from kcontroller_chaos.faults.reset import ResetZooKeeper
from kcontroller_chaos.faults.restart import Restart
from kcontroller_chaos.faults.session_flap import SessionFlap
from kcontroller_chaos.faults.zombie_session import ZombieSession
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.history import ProcessExited
from tests.tools.campaign_command import campaign
from tests.tools.noop_faults import observed_without_injection

pytestmark = [pytest.mark.exhaustive, pytest.mark.kcontroller(backends=["process"])]

NEVER_RECONNECTS = """\
import signal, sys, time
from kazoo.client import KazooClient
signal.signal(signal.SIGTERM, signal.SIG_IGN)
KazooClient(sys.argv[1], timeout=3, connection_retry={"max_tries": -1, "delay": 600, "max_delay": 600}).start()
time.sleep(600)
"""
RESUMES_ITS_SESSION = """\
import pathlib, pickle, sys, time
from kazoo.client import KazooClient
stored = pathlib.Path(sys.argv[2], "session")
client = KazooClient(sys.argv[1], timeout=20, client_id=pickle.loads(stored.read_bytes()) if stored.exists() else None)
client.start()
stored.write_bytes(pickle.dumps(client.client_id))
KazooClient(sys.argv[1], timeout=3).start()
client.ensure_path("/my")
client.exists("/my/leader") or client.create("/my/leader", ephemeral=True)
print("started")
time.sleep(600)
"""


def command(tmp_path, text):
    (file := tmp_path / "service.py").write_text(text)
    return [sys.executable, file, "{zk}", "{dir}"]


def test_faults_are_observed_on_a_program_that_never_reconnects_and_ignores_its_stop_signal(
    kc_system, tmp_path, monkeypatch
):
    system = kc_system(command(tmp_path, NEVER_RECONNECTS), nodes=6, stop_s=0.5)
    faults = [Bounce, ExpiryStorm, GracefulStop, ResetZooKeeper, Restart, SessionFlap, ZombieSession]
    assert observed_without_injection(system.backend, faults) == []

    kinds = ["reset", "expiry_storm", "session_flap", "zombie_session", "graceful_stop", "restart"]
    injected = [system.chaos.inject(kind, target=f"node:{node}") for node, kind in enumerate(kinds)]
    for fault in injected:
        fault.heal()
    assert injected[0].observed()["cxid"] == 0, "the session has expired"
    assert [event["status"] for event in system.history.of(ProcessExited.kind)] == [-9, -9]

    monkeypatch.setattr("pytest_kcontroller.fixtures.cluster.chaos.TARGET_S", 0.1)
    with pytest.raises(EnvironmentFailure, match=r"session .* of node 0 has ended"):
        system.chaos.inject("session_expiry", mode="server", target="node:0")
    for kind, mode in [("reset", "zookeeper"), ("partition", "zookeeper"), ("pause", None), ("kill", None)]:
        system.chaos.inject(kind, mode=mode, target="node:0").heal()


def test_faults_are_observed_on_a_program_that_resumes_one_of_its_sessions(kc_system, tmp_path):
    system = kc_system(command(tmp_path, RESUMES_ITS_SESSION), nodes=1, ready="log:started")
    session = system.zk.exists("/my/leader").ephemeralOwner
    for kind in ("bounce", "restart", "reset"):
        with system.chaos.fault(kind, target="owner-of:/my/leader") as fault:
            assert fault.observed()["connection"] > fault.observed()["before"]
        system.wait_until_ready()
    with system.chaos.fault("pause", target="owner-of:/my/leader", duration_s=5) as fault:
        assert "zxid" not in fault.observed(), "the pause outlasts only the timeout of the other session"
    assert system.zk.exists("/my/leader").ephemeralOwner == session


EXITS_WHEN_DISCONNECTED = """\
import os, sys, time
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1], timeout=3)
client.add_listener(lambda state: state == "CONNECTED" or os._exit(3))
client.start(timeout=600)
time.sleep(600)
"""
OVERLAP = """\
[campaign]
name = "overlap"
duration_s = 6
[cluster]
nodes = 1
[system]
command = "{python} service.py {zk}"
respawn = true
[[faults]]
id = "expiry"
kind = "session_expiry"
target = "node:0"
at_s = 0
until = "healed:pause"
[[faults]]
id = "pause"
kind = "pause"
target = "node:0"
when = "observed:expiry"
duration_s = 0.1
"""


def test_overlapping_faults_hold_on_a_program_that_exits_when_it_is_disconnected(tmp_path):
    (tmp_path / "service.py").write_text(EXITS_WHEN_DISCONNECTED)
    (tmp_path / "overlap.toml").write_text(OVERLAP)
    done = campaign("overlap.toml", out=tmp_path / "runs")
    assert done.returncode == 0, done.stdout + done.stderr
