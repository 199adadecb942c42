"""A plugin that overrides the former names of `Fault` still takes effect (docs/3-reference/compatibility.md)."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.faults.bandwidth import BandwidthControl
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError

pytestmark = pytest.mark.simulated

HEAD = """
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault, parameter
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.hookspecs import hookimpl

class Steps:
    ends_session, claims, may_miss = False, (), False
    async def inject(self, on): pass
    async def observe(self, on): return {}
    async def heal(self, on): pass
    def within_s(self, on): return 1
"""
OVERRIDES = """
    kind = "old"
    level: int = parameter(1)
    least_nodes = 2
    of_controller = True

    async def look_again(self, on):
        await super().look_again(on)
        raise EnvironmentFailure("raised by look_again")

    def wrong_at(self, at):
        return ("level", "raised by wrong_at", "") if self.level == 13 else super().wrong_at(at)

    def statuses(self, cluster):
        return (42,)
"""
PLUGINS = {
    "kct_former_names": f"""{HEAD}
@dataclass(frozen=True, kw_only=True)
class Old(Steps, Fault):{OVERRIDES}
    @classmethod
    def drawn(cls, draw): return cls(level=7)

@hookimpl
def kcontroller_faults(): return [Old]
""",
    "kct_former_form": f"""{HEAD}
@dataclass(frozen=True, kw_only=True)
class Old(Fault):{OVERRIDES}
    work = {{"": Steps}}

    @classmethod
    def drawn(cls, draw, mode): return {{"level": 7}}
""",
}
CAMPAIGN = '[campaign]\nname = "c"\nduration_s = 20\n'
FAULT = '[[faults]]\nkind = "old"\nat_s = 1\n'


@pytest.fixture(params=PLUGINS)
def plugin(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    name: str = request.param
    (tmp_path / f"{name}.py").write_text(PLUGINS[name])
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    return name


def write(directory: Path, text: str) -> Path:
    (directory / "c.toml").write_text(CAMPAIGN + text)
    return directory / "c.toml"


def test_run_calls_former_methods(plugin: str, tmp_path: Path) -> None:
    options = ["--backend", "sim", "--plugin", plugin, "--out", str(tmp_path / "runs")]
    assert main(["campaign", "run", str(write(tmp_path, FAULT)), *options]) == 6
    (history,) = tmp_path.glob("runs/c/*/history/engine.jsonl")
    events: dict[str, Any] = {event["kind"]: event for event in map(json.loads, history.read_text().splitlines())}
    assert events["fault.asked"]["statuses"] == [42]
    assert events["fault.not-lasting"]["why"].startswith("raised by look_again")


@pytest.mark.parametrize(
    ("lines", "message"), [("level = 13\n", "raised by wrong_at"), ("[cluster]\nnodes = 1\n", "needs at least 2 nodes")]
)
def test_validation_uses_former_names(plugin: str, tmp_path: Path, lines: str, message: str) -> None:
    with pytest.raises(UsageError, match=message):
        load_campaign(write(tmp_path, FAULT + lines), load_catalogue([plugin]))


def test_generator_uses_former_names(plugin: str, tmp_path: Path) -> None:
    file = write(tmp_path, '[generator]\nfaults = ["old"]\ntargets = ["random"]\n')
    actions = build_schedule(load_campaign(file, load_catalogue([plugin])), 1).actions
    assert {(action.target, action.parameters["level"]) for action in actions} == {("controller", 7)}


def test_override_in_a_later_base_has_both_names() -> None:
    """`Bandwidth`, the first base, only inherits the default of 1."""
    fault: Any = BandwidthControl
    assert (fault.min_cluster_nodes, fault.least_nodes) == (2, 2)
