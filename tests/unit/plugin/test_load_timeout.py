"""If a plugin hangs while it is loaded, the command exits and names the line where it was stuck."""

import signal
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.runtime import loading
from tests.tools.tiers import exhaustive, exhaustive_except_every

PLUGIN = """\
import signal, threading
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.hookspecs import hookimpl

def at(step):
    if step == {step!r}:
        {does}

at("import")

class Mine:
    name = "mine"
    def __init__(self): at("selector")

class Dry(Invariant):
    name, kind, expected, source = "dry", "safety", "no water", "common sense"
    def __init__(self): at("invariant")
    def check(self, history): pass

@dataclass(frozen=True, kw_only=True)
class Flood(Fault):
    kind = "flood"
    def __post_init__(self): at("fault")
    def check_placement(self, placement): at("check_placement")
    @classmethod
    def generate_random(cls, draw): return at("generate_random") or cls()
    def declared_effects(self): return []
    async def inject(self, on): pass
    async def observe(self, on): pass

@hookimpl
def kcontroller_leader_selectors():
    yield Mine
    at("hook")

@hookimpl
def kcontroller_invariants(): return [Dry]

@hookimpl
def kcontroller_faults(): return [Flood]
"""
CAMPAIGN = """
campaign = { name = "c", duration_s = 30 }
cluster = { selectors = { offline = "mine" } }
faults = [{ kind = "flood", at_s = 1 }]
generator = { faults = ["flood"] }
"""
STEPS = ("import", "hook", "selector", "invariant", "fault", "check_placement", "generate_random")
BLOCKS = "threading.Event().wait()"
BLOCKS_TWICE = "try: threading.Event().wait()\n        finally: threading.Event().wait()"
Plan = Callable[[str, str], int]


@pytest.fixture
def plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Plan]:
    """Runs `campaign plan` with a plugin that executes the code `does` at `step`, and returns the exit status."""

    def planned(step: str, does: str) -> int:
        (tmp_path / "kct_late.py").write_text(PLUGIN.format(step=step, does=does))
        (tmp_path / "c.toml").write_text(CAMPAIGN)
        monkeypatch.syspath_prepend(tmp_path)
        return main(["campaign", "plan", str(tmp_path / "c.toml"), "--plugin", "kct_late"])

    yield planned
    sys.modules.pop("kct_late", None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "does"),
    [
        ("import", BLOCKS),
        ("selector", "while True: pass"),
        ("hook", BLOCKS_TWICE),
        *(exhaustive(step, BLOCKS) for step in STEPS if step != "import"),
    ],
)
def test_hanging_step_times_out(
    plan: Plan, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], step: str, does: str
) -> None:
    monkeypatch.setattr(loading, "LOAD_S", 1.0)
    assert plan(step, does) == 2
    stderr = capsys.readouterr().err
    assert "the call did not return within" in stderr
    assert "it was stuck at kct_late.py:9" in stderr
    assert "missing" not in stderr
    assert signal.getsignal(signal.SIGURG) == signal.SIG_DFL


@pytest.mark.slow
@pytest.mark.parametrize("step", exhaustive_except_every(3, STEPS))
def test_ctrl_c_is_not_blamed_on_the_plugin(plan: Plan, step: str) -> None:
    assert plan(step, "signal.raise_signal(signal.SIGINT)") == 130


def test_import_runs_in_the_main_thread(plan: Plan) -> None:
    assert plan("import", "signal.signal(signal.SIGUSR2, signal.getsignal(signal.SIGUSR2))") == 0


def test_invalid_timeout_scale_is_not_blamed_on_the_plugin(plan: Plan, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setenv("KC_TIMEOUT_SCALE", "x")
        assert plan("import", "pass") == 0
