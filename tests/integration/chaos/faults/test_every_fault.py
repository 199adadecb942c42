"""Every built-in fault is observed when injected, and not observed with `--noop-fault`.

New kinds and modes are picked up automatically. The campaign provides workload, and PARAMETERS any special settings.
"""

import json
from collections.abc import Mapping
from pathlib import Path

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._applications import ApplicationFault
from pytest_kcontroller.cli import main
from tests.tools.tiers import exhaustive_except_every

pytestmark = pytest.mark.simulated

SIMULATED = backends.simulated()
BUILTIN = [one for kind in load_catalogue(installed=False).kinds.values() for one in kind.classes]
"""One class per mode."""
SUPPORTED = [one for one in BUILTIN if not set(one.needs) & set(SIMULATED.lacks)]
PRODUCER = """
[[topics]]
name = "everywhere"
replicas = [[0], [1], [2], [3], [4]]

[[workload]]
kind = "produce"
topic = "everywhere"
rate = 2
"""
PARAMETERS: Mapping[str, str] = {
    "drop_reply": 'request = "UpdateMetadata"',
    "hold_request": 'request = "UpdateMetadata"\nduration_s = 1',
    "pause": "duration_s = 2.5",
    "produce_error": f"duration_s = 1\n{PRODUCER}",
    "request_error": 'request = "OffsetCommit"\nerror = "NOT_COORDINATOR"',
}
"""Maps KIND[:MODE] to the TOML lines that replace `duration_s = 1`."""

CAMPAIGN = """
[campaign]
name = "one"
duration_s = 8

[cluster]
nodes = 5
zookeeper = {servers}
session_timeout_ms = 1000

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3

[[workload]]            # the controller writes
kind = "admin"
action = "create_topic"
at_s = 1.5
topic = "late"

[[faults]]
kind = "{kind}"
{mode}
target = "{target}"
at_s = 1
{more}
"""


def name_of(fault: type[Fault]) -> str:
    return fault.kind if fault.mode is None else f"{fault.kind}:{fault.mode}"


def write_campaign(fault: type[Fault], directory: Path) -> Path:
    mode = "" if fault.mode is None else f'mode = "{fault.mode}"'
    more = PARAMETERS.get(name_of(fault), PARAMETERS.get(fault.kind, "duration_s = 1"))
    target = "zookeeper" if fault.on_zookeeper else "controller"
    servers = 1 if fault.min_zookeeper_servers == 1 else 3
    text = CAMPAIGN.format(kind=fault.kind, mode=mode, target=target, servers=servers, more=more)
    if issubclass(fault, ApplicationFault):  # its target is a workload, which the example has
        text = text.partition("[[workload]]")[0] + fault.example
    file = directory / "one.toml"
    file.write_text(text)
    return file


def run_fault(fault: type[Fault], directory: Path, *more: str) -> int:
    file = write_campaign(fault, directory)
    out = str(directory / "runs")
    return main(["campaign", "run", str(file), "--backend", SIMULATED.name, "--seeds", "1", "--out", out, *more])


@pytest.mark.parametrize("fault", exhaustive_except_every(3, SUPPORTED), ids=name_of)
def test_fault_is_injected_observed_and_healed(
    fault: type[Fault], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    status = run_fault(fault, tmp_path)
    output = capsys.readouterr()
    assert status == 0, output.out + output.err
    assert "1 of 1 faults applied" in output.out


@pytest.mark.slow
@pytest.mark.parametrize("fault", exhaustive_except_every(3, SUPPORTED), ids=name_of)
def test_noop_fault_is_reported_as_not_observed(
    fault: type[Fault], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    status = run_fault(fault, tmp_path, "--noop-fault", name_of(fault))
    output = capsys.readouterr()
    assert status == 6, output.out + output.err
    assert f"not observed: fault-0 ({name_of(fault)})" in output.out


@pytest.mark.parametrize(
    "fault", [one for one in BUILTIN if one not in SUPPORTED and not one.needs_program], ids=name_of
)
def test_unsupported_fault_is_rejected_before_the_run(
    fault: type[Fault], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lacking = next(capability for capability in fault.needs if capability in SIMULATED.lacks)
    assert run_fault(fault, tmp_path) == 2
    assert f"backend {SIMULATED.name!r} does not support {lacking.name}" in capsys.readouterr().err
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize("mode", ["control", "zookeeper"])
def test_jitter_far_above_the_delay_is_observed(mode: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    jitter = "duration_s = 1\ndelay_ms = 1\njitter_ms = 5000"  # the session is long, so that nothing else happens
    assert run_with("latency", mode, jitter, 30_000, tmp_path) == 0, capsys.readouterr()


@pytest.mark.parametrize(
    ("kind", "mode", "more", "session_ms"),
    [("zombie_session", "", "", 3000), ("flap", "zookeeper", "down_ms = 6000\nup_ms = 6000", 30_000)],
)
def test_slow_observation_is_not_aborted_as_a_hang(
    kind: str, mode: str, more: str, session_ms: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_with(kind, mode, more, session_ms, tmp_path) == 0, capsys.readouterr()


def test_a_flap_keeps_its_links_up_for_up_ms(tmp_path: Path) -> None:
    assert run_with("flap", "zookeeper", "down_ms = 1000\nup_ms = 5000", 30_000, tmp_path) == 0
    (file,) = tmp_path.glob("runs/*/*/verdicts.json")
    (fault,) = json.loads(file.read_text())["faults"]
    up_us = fault["evidence"]["again_us"] - fault["evidence"]["up_us"]
    assert up_us == pytest.approx(5_000_000, abs=1_000_000)


def test_a_zombie_session_is_observed_for_longer_than_its_timeout(tmp_path: Path) -> None:
    assert run_with("zombie_session", "", "", 3000, tmp_path) == 0
    (file,) = tmp_path.glob("runs/*/*/verdicts.json")
    (fault,) = json.loads(file.read_text())["faults"]
    assert fault["evidence"]["unanswered_us"] > 3_000_000


def run_with(kind: str, mode: str, more: str, session_ms: int, directory: Path) -> int:
    mode = mode and f'mode = "{mode}"'
    text = CAMPAIGN.format(kind=kind, mode=mode, target="controller", servers=1, more=more)
    file = directory / "one.toml"
    file.write_text(text.replace("timeout_ms = 1000", f"timeout_ms = {session_ms}"))
    out = str(directory / "runs")
    return main(["campaign", "run", str(file), "--backend", SIMULATED.name, "--seeds", "1", "--out", out])
