"""What a plugin's fault declares decides what the run excuses."""

import asyncio
from dataclasses import dataclass

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.effects import Pause
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults.clock_jump import ClockJump
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools.campaign_texts import shrunk_text

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "declared"
duration_s = 20

[cluster]
session_timeout_ms = {session_ms}

[[topics]]
name = "orders"
replicas = [[1, 2]]
"""
DECLARATIONS = {"none": None, "harmless": [], "pause": [Pause()], "invalid": ["pause"]}


@dataclass(frozen=True, kw_only=True)
class Freeze(Fault):
    """Freezes the node."""

    kind = "freeze"
    declares: str = parameter("none", "a key of DECLARATIONS")

    def declared_effects(self):
        return DECLARATIONS[self.declares]

    async def inject(self, on):
        await on.cluster.pause(on.node)

    async def observe(self, on):
        return {"state": on.cluster.process_state(on.node)}

    async def heal(self, on):
        await on.cluster.resume(on.node)


@dataclass(frozen=True, kw_only=True)
class Drift(ClockJump):
    """Another kind of fault, which reuses a built-in one."""

    kind = "drift"


@hookimpl
def kcontroller_faults():
    return [Freeze, Drift]


def lasting_fault(kind, node, at_s, duration_s, more=""):
    return f'[[faults]]\nkind = "{kind}"\ntarget = "node:{node}"\nat_s = {at_s}\nduration_s = {duration_s}\n{more}\n'


@pytest.fixture
def run(tmp_path):
    def run(*faults, session_ms=6000, shrunk=False):
        text = CAMPAIGN.format(session_ms=session_ms) + "".join(faults)
        (tmp_path / "c.toml").write_text(shrunk_text(text) if shrunk else text)
        campaign = load_campaign(tmp_path / "c.toml", load_catalogue([__name__]))
        return asyncio.run(run_once(campaign, 1, Options(out=tmp_path, backend="sim"))).details

    return run


@pytest.mark.parametrize(("declares", "verdict"), [("none", "held"), ("pause", "held"), ("harmless", "violated")])
def test_only_a_declared_pause_or_no_declaration_excuses_a_late_node(run, declares, verdict):
    stop = lasting_fault("graceful_stop", 1, 2, 1)  # the frozen node misses the new leader
    found = run(lasting_fault("freeze", 2, 1, 3, f'declares = "{declares}"'), stop, shrunk=declares == "none")
    assert found["overall"] == verdict
    suspended = [note for note in found["notes"] if note.startswith("the fault freeze declares no effects")]
    assert ["metadata-in-time" in note for note in suspended] == [True] * (declares == "none")


@pytest.mark.parametrize(
    ("entry", "problem"),
    [
        (lasting_fault("freeze", 2, 1, 1), "the fault freeze declares no effects"),
        (lasting_fault("drift", 2, 1, 1), "the fault drift declares no effects"),
        ('[generator]\nfaults = ["kill", "freeze"]\n', "the fault freeze declares no effects"),
        (lasting_fault("freeze", 2, 1, 1, 'declares = "invalid"'), "a str is not one of the effects"),
    ],
    ids=["undeclared", "inherited", "generated", "invalid"],
)
def test_a_new_campaign_refuses_a_fault_without_a_valid_declaration(run, entry, problem):
    with pytest.raises(UsageError, match=problem) as raised:
        run(entry)
    assert "declared_effects(self)" in raised.value.hint


def test_a_test_cannot_apply_a_fault_without_a_declaration(pytester):
    pytester.makeconftest(f"from {__name__} import kcontroller_faults")
    pytester.makepyfile("def test_it(chaos):\n    chaos.inject('freeze', target='node:1')")
    result = pytester.runpytest("--kc-backend=sim")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*the fault freeze declares no effects*"])


def test_an_invalid_declaration_is_not_applied(run):
    found = run(lasting_fault("freeze", 2, 1, 1, 'declares = "invalid"'), shrunk=True)
    assert found["overall"] == "environment"
    assert (
        "declared_effects() raised TypeError: a str is not one of the effects" in found["parts"]["injected"]["detail"]
    )


def test_another_kind_of_fault_does_not_inherit_the_declaration_of_a_builtin_one(run):
    notes = run(lasting_fault("drift", 2, 1, 1), shrunk=True)["notes"]
    assert any(note.startswith("the fault drift declares no effects") for note in notes)


def test_an_expiry_without_a_stall_is_left_to_the_invariants(run):
    found = run(lasting_fault("freeze", 1, 1, 3, 'declares = "pause"'), session_ms=1000)
    assert (found["overall"], found["overloaded"]) == ("held", [])
