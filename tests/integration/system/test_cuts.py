"""A service without timeouts learns nothing across a cut link, and a short cut does not close its connections."""

import asyncio
import sys
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller import KSystems
from pytest_kcontroller.errors import WaitTimeoutError
from pytest_kcontroller.infra.proxy.operations import IMITATED_CUT
from tests.tools.tiers import exhaustive
from tests.tools.toxiproxy_servers import REAL, real

pytestmark = pytest.mark.slow

PROGRAM = Path(__file__).parents[2] / "data" / "programs" / "no_timeouts.py"
STEPS_DOWN = '[[invariants]]\nkind = "steps_down_within"\npath = "/leader"\nwithin_s = 5\n'


def run_cut(tmp_path: Path, *, session_ms: int, cut_s: float, system: str = "", more: str = "") -> dict[str, Any]:
    """Cuts the only node off from ZooKeeper, and returns the run's verdicts. `more` follows the fault's keys."""
    (tmp_path / "c.toml").write_text(f"""\
[campaign]
name = "cut"
duration_s = {cut_s + 1}

[cluster]
nodes = 1
session_timeout_ms = {session_ms}

[system]
command = "{{python}} {PROGRAM} leader {{zk}} {{session_timeout_ms}}"
ready = "znode:/leader"
{system}

[[faults]]
kind = "partition"
mode = "zookeeper"
target = "node:0"
at_s = 0
duration_s = {cut_s}
{more}
""")
    return asyncio.run(run_once(load_campaign(tmp_path / "c.toml"), 1, Options(out=tmp_path / "runs"))).details


def violated(details: dict[str, Any]) -> list[str]:
    return [entry["name"] for entry in details["invariants"] if entry["verdict"] == "violated"]


def notes(details: dict[str, Any]) -> list[str]:
    """Leaves out the note about a cut that overran, which depends on the machine's load."""
    return [note for note in details["notes"] if "because it was observed late" not in note]


@pytest.mark.exhaustive
def test_a_leader_does_not_see_zookeeper_close_its_connection(tmp_path: Path) -> None:
    details = run_cut(tmp_path, session_ms=3000, cut_s=10, system="respawn = true", more=STEPS_DOWN)
    assert violated(details) == ["steps-down-within(/leader)"], details


def test_a_short_cut_only_delays_the_data(tmp_path: Path) -> None:
    details = run_cut(tmp_path, session_ms=20_000, cut_s=0.3)
    assert (details["overall"], notes(details)) == ("held", []), details


@pytest.mark.exhaustive
def test_reset_closes_the_connection_after_a_short_cut(tmp_path: Path) -> None:
    details = run_cut(tmp_path, session_ms=20_000, cut_s=0.3, more="reset = true")
    assert violated(details) == ["nodes-stay-up"], details


@pytest.mark.exhaustive
def test_a_cut_from_an_ensemble_lasts_while_the_client_tries_other_servers(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(f"""\
[campaign]
name = "cut"
duration_s = 8

[cluster]
nodes = 2
zookeeper = 3
session_timeout_ms = 4000

[system]
command = "{{python}} {PROGRAM.with_name("elect.py")} {{zk}} {{id}} {{session_timeout_ms}}"

[[faults]]
kind = "partition"
mode = "zookeeper"
target = "node:0"
at_s = 0
duration_s = 7
""")
    result = asyncio.run(run_once(load_campaign(tmp_path / "c.toml"), 1, Options(out=tmp_path / "runs")))
    assert (result.verdict, result.details["faults"][0]["status"]) == ("held", "healed"), result.details


@pytest.mark.exhaustive
@pytest.mark.skipif(not REAL, reason="no real toxiproxy server")
def test_a_run_on_the_real_server_notes_the_difference(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with real() as server:
        monkeypatch.setenv("KCONTROLLER_TOXIPROXY", f"http://{server.host}:{server.port}")
        details = run_cut(tmp_path, session_ms=20_000, cut_s=0.3)
    assert details["overall"] == "held", details
    assert [note.partition(": ")[2] for note in notes(details)] == [IMITATED_CUT]


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backends=["process"])
@pytest.mark.parametrize("advertised", [[], exhaustive(["{advertise}"])], ids=["peers", "advertised"])
def test_a_peer_sees_a_kill_only_after_healing(kc_system: KSystems, advertised: list[str]) -> None:
    command = [sys.executable, PROGRAM, "peer", "{zk}", "{port}", "{peer:1}", *advertised]
    system = kc_system(command, nodes=2, ready="port")
    system.wait_for_message(0, connected=True)
    system.net.cut(0, 1, reset=False)
    system.kill(1)
    with pytest.raises(WaitTimeoutError):
        system.wait_for_message(0, connected=False, timeout_s=0.5)
    system.net.heal()
    system.wait_for_message(0, connected=False)
