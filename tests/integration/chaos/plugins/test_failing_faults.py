"""A plugin fault that fails at run time is reported with its exception, and the other seeds still run."""

import json
import os
from pathlib import Path

import pytest

from kcontroller_chaos.history.read import History, read_history
from pytest_kcontroller.cli import main
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

PLUGIN = """
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Odd(Fault):
    kind = "odd"

    def declared_effects(self):
        return []

    async def inject(self, on):
        {inject}

    async def observe(self, on):
        {observe}

    async def heal(self, on):
        {heal}

@hookimpl
def kcontroller_faults():
    return [Odd]
"""
CAMPAIGN = """
[campaign]
name = "odd"
duration_s = 3
seeds = "1..2"

[[topics]]
name = "t"

[[faults]]
kind = "odd"
at_s = 0
target = "TARGET"
"""
HANG = """
        import asyncio
        while True:
            try:
                await on.clock.sleep_us(1_000_000)
            except asyncio.CancelledError:
                pass
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "steps", "part", "why"),
    [
        ("kct_inject", {"inject": "raise ValueError('wet')"}, "injected", "raised ValueError: wet (kct_inject.py:14)"),
        exhaustive("kct_leaves", {"inject": "raise SystemExit(3)"}, "injected", "inject() raised SystemExit: 3"),
        exhaustive("kct_own_timeout", {"inject": "raise TimeoutError"}, "injected", "inject() raised TimeoutError"),
        ("kct_cancel", {"inject": "import asyncio; raise asyncio.CancelledError"}, "injected", "raised CancelledError"),
        exhaustive(
            "kct_ends", {"inject": "import pytest; pytest.fail('wet')"}, "injected", "inject() raised Failed: wet"
        ),
        exhaustive(
            "kct_ended",
            {"observe": "import asyncio; raise asyncio.CancelledError"},
            "observed",
            "raised CancelledError",
        ),
        ("kct_stops", {"heal": "import asyncio; raise asyncio.CancelledError"}, "healed", "raised CancelledError"),
        exhaustive(
            "kct_ctrl_c",
            {"inject": "raise KeyboardInterrupt"},
            "injected",
            "inject() raised KeyboardInterrupt (kct_ctrl_c",
        ),
        exhaustive(
            "kct_left",
            {"observe": "raise GeneratorExit"},
            "observed",
            "observe() raised GeneratorExit (kct_left.py:17)",
        ),
        ("kct_none", {"observe": "return None"}, "observed", "returned None, not a dict of evidence"),
        exhaustive("kct_json", {"observe": "return {'a': object()}"}, "observed", "is not JSON serializable"),
        exhaustive("kct_nan", {"observe": "return {'a': float('nan')}"}, "observed", "are not JSON compliant"),
        ("kct_observe", {"observe": "return 1 / 0"}, "observed", "observe() raised ZeroDivisionError"),
        exhaustive(
            "kct_deaf",
            {"observe": HANG},
            "observed",
            "within 2 s; observe() kept running for 5 s after it was cancelled",
        ),
        exhaustive(
            "kct_deaf_all",
            {"observe": HANG, "target": "others"},
            "observed",
            "observe() kept running for 2.5 s after it was",
        ),
        ("kct_deaf_heal", {"heal": HANG}, "healed", "healing took longer than 20 s; heal() kept running for 5 s after"),
        exhaustive("kct_heal", {"heal": "return {}['gone']"}, "healed", "heal() raised KeyError: 'gone'"),
    ],
)
def test_fault_exception_is_reported_and_other_seeds_run(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    name: str,
    steps: dict[str, str],
    part: str,
    why: str,
) -> None:
    given = {"inject": "pass", "observe": "return {}", "heal": "pass", "target": "random", **steps}
    (tmp_path / f"{name}.py").write_text(PLUGIN.format(**given))
    (tmp_path / "odd.toml").write_text(CAMPAIGN.replace("TARGET", given["target"]))
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    run = ["campaign", "run", str(tmp_path / "odd.toml"), "--backend", "sim", "--out", str(tmp_path / "runs")]
    assert main([*run, "--plugin", name]) == 6
    assert "Traceback" not in capsys.readouterr().err
    paths = sorted(tmp_path.glob("runs/odd/*/verdicts.json"))
    assert len(paths) == 2
    for path in paths:
        verdicts = json.loads(path.read_text())
        assert verdicts["overall"] == "environment"
        assert why in verdicts["parts"][part]["detail"]


def run_seed(directory: Path, plugin: str, campaign: str) -> tuple[int, History]:
    """Runs one seed on the simulator, with a plugin module named after the directory."""
    (directory / f"{directory.name}.py").write_text(plugin)
    (directory / "odd.toml").write_text(campaign.replace("TARGET", "random"))
    options = ("--backend", "sim", "--seeds", "1", "--out", "runs", "--plugin", directory.name)
    env = {**os.environ, "PYTHONPATH": str(directory)}
    done = run_kcontroller("campaign", "run", "odd.toml", *options, cwd=directory, env=env)
    (history,) = directory.glob("runs/odd/*/history")
    return done.returncode, read_history(history)


@pytest.mark.slow
@pytest.mark.parametrize(("ends_process", "status"), [(True, 0), (False, 6)])
def test_heal_that_restarts_a_process_gets_a_longer_timeout(tmp_path: Path, ends_process: bool, status: int) -> None:
    plugin = PLUGIN.format(inject="pass", observe="return {}", heal="await on.clock.sleep_us(45_000_000)")
    plugin = plugin.replace('kind = "odd"', f'kind = "odd"\n    ends_process = {ends_process}')
    assert run_seed(tmp_path, plugin, CAMPAIGN)[0] == status


@pytest.mark.slow
@pytest.mark.parametrize(
    ("broken", "step"),
    [("inject", "observed"), exhaustive("inject", "healed"), ("observe", "observed"), exhaustive("heal", "healed")],
)
def test_triggers_on_a_failed_step_fail_immediately(tmp_path: Path, broken: str, step: str) -> None:
    """The failure propagates, or each fault in a chain would wait for the campaign's whole duration."""
    steps = {"inject": "pass", "observe": "return {}", "heal": "pass", broken: "raise ValueError"}
    campaign = CAMPAIGN.replace("duration_s = 3", "duration_s = 900") + 'id = "first"\n'
    for name, when in (("second", f"{step}:first"), ("third", "healed:second")):
        campaign += f'[[faults]]\nid = "{name}"\nkind = "depose"\ntarget = "controller"\nwhen = "{when}"\n'
    status, history = run_seed(tmp_path, PLUGIN.format(**steps), campaign)
    assert status == 6
    assert [event["why"] for event in history.of("fault.not-applied") if event["fault"] != "first"] == [
        f"{step}:first can no longer happen",
        "healed:second can no longer happen",
    ]
    (ended,) = history.of("run.ended")
    assert ended["t_us"] < 10_000_000, "simulated time"


@pytest.mark.slow
def test_answered_trigger_fails_if_the_hold_was_not_applied(tmp_path: Path) -> None:
    campaign = CAMPAIGN.replace("duration_s = 3", "duration_s = 900") + 'id = "first"\n'
    campaign += '[[faults]]\nkind = "depose"\ntarget = "controller"\nwhen = "answered:old"\n'
    campaign += '[[faults]]\nid = "old"\nkind = "hold"\ntarget = "controller"\nwhen = "healed:first"\nduration_s = 1\n'
    _, history = run_seed(tmp_path, PLUGIN.format(inject="raise ValueError", observe="pass", heal="pass"), campaign)
    assert "answered:old can no longer happen" in [event["why"] for event in history.of("fault.not-applied")]


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backends=["process"])
@pytest.mark.usefixtures("_kc_image")
@pytest.mark.sessions
def test_hanging_fault_on_real_nodes_is_aborted_and_healed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kct_hangs.py").write_text(PLUGIN.format(inject="pass", observe="while True: pass", heal="pass"))
    (tmp_path / "odd.toml").write_text(CAMPAIGN.replace("TARGET", "random") + "[cluster]\nsession_timeout_ms = 30000\n")
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setattr("kcontroller_chaos.backends.process.BLOCKED_LOOP_S", 3.0)
    run = ["campaign", "run", str(tmp_path / "odd.toml"), "--seeds", "1", "--out", str(tmp_path / "runs")]
    assert main([*run, "--plugin", "kct_hangs"]) == 6
    (path,) = tmp_path.glob("runs/odd/*/verdicts.json")
    why = json.loads(path.read_text())["parts"]["observed"]["detail"]
    assert "observe() blocked the event loop and was aborted (kct_hangs.py:17)" in why
    assert len(read_history(path.parent / "history").of("fault.healed")) == 1
