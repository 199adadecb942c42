"""Campaigns on a small kazoo program, run from the command line with a real ZooKeeper and real proxies."""

import json
import sys
from pathlib import Path

import pytest

from kcontroller_chaos.history.read import read_history
from pytest_kcontroller.model.history import FaultAsked, SessionGranted
from tests.tools.campaign_command import campaign, only_run, verdicts
from tests.tools.node_programs import ELECT, dual_leadership_us

pytestmark = pytest.mark.slow

FILE = f"""\
[campaign]
name = "mine"
duration_s = 12

[cluster]
nodes = 2
session_timeout_ms = 3000

[system]
command = "{sys.executable} {ELECT} {{zk}} {{id}} {{session_timeout_ms}}"
ready = "znode:/my/members/{{id}}"

[[faults]]
id = "frozen"
kind = "pause"
target = "owner-of:/my/leader"
at_s = 0
duration_s = 8

[[faults]]
id = "apart"
kind = "partition"
mode = "zookeeper"
target = "owner-of:/my/leader"
when = "healed:frozen"
after_ms = 500
duration_s = 0.3

[[faults]]
id = "dead"
kind = "kill"
target = "owner-of:/my/leader"
when = "healed:apart"
after_ms = 300
duration_s = 0.1

[[faults]]
id = "asked"
kind = "graceful_stop"
target = "owner-of:/my/leader"
when = "healed:dead"
after_ms = 300
duration_s = 0.1

[[faults]]
id = "rolled"
kind = "restart"
target = "random"
when = "healed:asked"
"""


def test_faults_target_the_znode_owner_and_claims_are_recorded(tmp_path: Path) -> None:
    file = tmp_path / "mine.toml"
    file.write_text(FILE)
    done = campaign(file, out=tmp_path / "runs")
    assert done.returncode == 0, done.stdout + done.stderr
    run = only_run(tmp_path / "runs")
    value = verdicts(run)
    assert [fault["status"] for fault in value["faults"]] == ["healed"] * 5
    assert [entry["name"] for entry in value["invariants"]] == ["nodes-stay-up"]
    history = read_history(run / "history")
    frozen = next(event for event in history.of(FaultAsked) if event["fault"] == "frozen")
    assert {event["session"]: event["node"] for event in history.of(SessionGranted)}[frozen["session"]] == frozen[
        "node"
    ]
    overlap_us = dual_leadership_us(history, frozen["node"])
    assert overlap_us > 100_000, "the paused node must claim leadership past its session"
    failovers = {entry["fault"]: entry for entry in value["failovers"]}
    assert (failovers["frozen"]["outcome"], failovers["frozen"]["successor"]) == ("replaced", 1 - frozen["node"])
    assert failovers["frozen"]["elapsed_us"] > 1_000_000, "the session of 3 s has to expire"
    assert failovers["dead"]["outcome"] in ("replaced", "regained")
    assert ", failover " in done.stdout
    timeline = json.loads((run / "timeline.json").read_text())
    assert {entry["node"] for entry in timeline["sessions"] if entry["view"] == "zookeeper"} >= {0, 1}


ONCE = """\
import sys, time
from pathlib import Path
from kazoo.client import KazooClient
zk, node, directory = sys.argv[1:]
client, been = KazooClient(zk, timeout=6), Path(directory, "been-here")
client.start()
if not been.exists():
    been.touch()
    client.create(f"/my/members/{node}", ephemeral=True, makepath=True)
time.sleep(600)
"""


@pytest.mark.exhaustive
def test_program_that_never_becomes_ready_again_is_a_violation(tmp_path: Path) -> None:
    """The fault counts as healed once the process runs again, so this is not an environment error."""
    (tmp_path / "once.py").write_text(ONCE)
    head, _, faults = FILE.partition('id = "frozen"')
    assert faults
    kill = 'kind = "kill"\ntarget = "node:0"\nat_s = 0\nduration_s = 0.1\n'
    text = f"{head}{kill}".replace("duration_s = 12", "duration_s = 1").replace("{session_timeout_ms}", "{dir}")
    text = text.replace(str(ELECT), str(tmp_path / "once.py")).replace("\n\n[[faults]]", "\nready_s = 5\n\n[[faults]]")
    (tmp_path / "mine.toml").write_text(text)
    done = campaign(tmp_path / "mine.toml", out=tmp_path / "runs")
    assert done.returncode == 1, done.stdout + done.stderr
    assert (
        "nodes-stay-up: node 0 is running but did not become ready again: znode /my/members/0 does not exist"
        in done.stdout
    )
    value = verdicts(only_run(tmp_path / "runs"))
    assert [fault["status"] for fault in value["faults"]] == ["healed"]


EXITS_ON_SESSION_LOSS = """\
import sys, threading
from kazoo.client import KazooClient
client, lost = KazooClient(sys.argv[1], timeout=6), threading.Event()
client.add_listener(lambda state: state == "LOST" and lost.set())
client.start()
client.create(f"/my/members/{sys.argv[2]}", ephemeral=True, makepath=True)
lost.wait()
sys.exit("the session has expired")
"""


@pytest.mark.exhaustive
def test_unexpected_exit_is_reported_with_the_last_output(tmp_path: Path) -> None:
    (tmp_path / "mortal.py").write_text(EXITS_ON_SESSION_LOSS)
    head, _, faults = FILE.partition('id = "frozen"')
    assert faults
    expiry = 'kind = "session_expiry"\nmode = "server"\ntarget = "node:0"\nat_s = 0\n'
    text = f"{head}{expiry}".replace("duration_s = 12", "duration_s = 1").replace(str(ELECT), "mortal.py")
    (tmp_path / "mine.toml").write_text(text.replace("\n\n[[faults]]", f'\ndirectory = "{tmp_path}"\n\n[[faults]]'))
    done = campaign(tmp_path / "mine.toml", out=tmp_path / "runs")
    assert done.returncode == 1, done.stdout + done.stderr
    assert "nodes-stay-up: node 0 exited with status 1; its last output: " in done.stdout
    assert " | the session has expired (logs/node-0*.log, " in done.stdout, "kazoo logs a line before it"
