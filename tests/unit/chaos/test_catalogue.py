"""Plugin faults and invariants are validated when loaded, and their failures are contained afterwards."""

import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos import invariants
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.missing import CONDITIONS
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import named
from kcontroller_chaos.runner.run import Options, check
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from tests.tools import campaign_reference
from tests.tools.tiers import exhaustive

SMOKE = Path(__file__).parents[3] / "chaos/campaigns/smoke.toml"
Write = Callable[[str], str]

FAULTS = """
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault, parameter
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Flood(Fault):
    \"\"\"Water everywhere.\"\"\"

    kind = "flood"
    mode = "slow"
    depth_m: float = parameter(1.5, "how deep", unit="m", least=0.1, most=10)
    where: str = parameter("cellar", "which room", choices=("cellar", "roof"))

    def declared_effects(self):
        return []

    async def inject(self, on):
        pass

    async def observe(self, on):
        return {}

@dataclass(frozen=True, kw_only=True)
class Flash(Flood):
    \"\"\"all at once\"\"\"

    mode = "flash"
    mode_aliases = ("sudden",)
    drops: int = parameter(7, "how many", least=1)

@hookimpl
def kcontroller_faults():
    return [Flood, Flash]
"""

INVARIANTS = """
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.hookspecs import hookimpl

class Dry(Invariant):
    \"\"\"Nobody gets wet.\"\"\"

    name = "dry"
    kind = SAFETY
    expected = "no water"
    source = "common sense"

    def check(self, history):
        return Verdict.of(len(history.events))

@hookimpl
def kcontroller_invariants():
    return [Dry]
"""

CAMPAIGN = '[campaign]\nname = "x"\nduration_s = 9\n'
FLOOD = f'{CAMPAIGN}[[faults]]\nkind = "flood"\nat_s = 1\n'


@pytest.fixture
def write(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Write:
    """Writes a plugin module under a unique name, because imported modules stay cached."""
    monkeypatch.syspath_prepend(str(tmp_path))

    def make(text: str) -> str:
        name = f"kct_{abs(hash((str(tmp_path), text))):x}"
        (tmp_path / f"{name}.py").write_text(text)
        monkeypatch.delitem(sys.modules, name, raising=False)
        return name

    return make


@pytest.fixture
def loaded(write: Write, tmp_path: Path) -> Callable[[str], Any]:
    """Loads a campaign with the `flood` plugin."""

    def load(text: str) -> Any:
        (tmp_path / "c.toml").write_text(text)
        return load_campaign(tmp_path / "c.toml", load_catalogue([write(FAULTS)]))

    return load


def test_schedule_uses_the_fault_object_of_the_file(loaded: Callable[[str], Any]) -> None:
    campaign = loaded(f'{FLOOD}mode = "flash"\ndepth_m = 3\n')
    (action,) = build_schedule(campaign, 1).actions
    assert action.definition is campaign.faults[0].fault
    assert (type(action.definition).__name__, action.kind, action.mode) == ("Flash", "flood", "flash")
    assert action.parameters == {"depth_m": 3.0, "where": "cellar", "drops": 7}
    assert isinstance(action.definition.depth_m, float)


def test_an_alias_names_its_mode(loaded: Callable[[str], Any]) -> None:
    """A stored run has its campaign as it was written."""
    assert loaded(f'{FLOOD}mode = "sudden"\n').faults[0].fault.mode == "flash"


def test_first_registered_mode_is_the_default(loaded: Callable[[str], Any]) -> None:
    assert loaded(FLOOD).faults[0].fault.mode == "slow"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("depth_m = 99", "c.toml:7: `faults.depth_m`: 99 is not a number up to 10 m\n  -> how deep"),
        ("depth_m = 0", "0 is less than 0.1 m"),
        ("depth_m = 'deep'", "'deep' is not a number"),
        ("where = 'roofs'", "'roofs' is not known\n  -> did you mean `roof`?"),
        ("drops = 3", "flood has no key `drops`"),
        ("dept_m = 3", "did you mean `depth_m`?"),
        ("mode = 'flush'", "flood has no mode 'flush'\n  -> did you mean `flash`?"),
    ],
)
def test_invalid_parameter_reports_file_line_and_key(loaded: Callable[[str], Any], line: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        loaded(f"{FLOOD}{line}\n")
    assert message in str(raised.value)


def test_unknown_kind_suggests_a_missing_plugin(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(FLOOD)
    with pytest.raises(UsageError, match=r"c.toml:5: `faults.kind`: 'flood' is not known\n.*is a --plugin missing\?"):
        load_campaign(tmp_path / "c.toml")


def test_saved_schedule_loads_the_same_faults(loaded: Callable[[str], Any], tmp_path: Path) -> None:
    campaign = loaded(f'{CAMPAIGN}[generator]\nfaults = ["flood", "flood:flash", "kill"]\nheal_before_end_s = 1\n')
    schedule = build_schedule(campaign, 3)
    assert {action.kind for action in schedule.actions} == {"flood", "kill"}
    schedule.save(tmp_path / "s")
    assert Schedule.load(tmp_path / "s", campaign) == schedule
    without = load_campaign(SMOKE)
    with pytest.raises(UsageError, match="unknown fault 'flood'"):
        Schedule.load(tmp_path / "s", without)


def test_plugin_appears_in_schema_listings_and_noop_fault(
    loaded: Callable[[str], Any], write: Write, capsys: pytest.CaptureFixture[str]
) -> None:
    campaign = loaded(FLOOD)
    check(campaign, Options(noop_fault="flood:slow", backend="sim"))
    keys = campaign_reference.json_schema(campaign.catalogue)["properties"]["faults"]["items"]["properties"]
    assert "flood" in keys["kind"]["enum"]
    assert keys["depth_m"] == {
        "description": "for flood: how deep (m)", "type": "number", "minimum": 0.1, "maximum": 10, "default": 1.5,
    }  # fmt: skip
    assert main(["faults", "flood", "--plugin", write(FAULTS)]) == 0
    output = capsys.readouterr().out
    assert "Water everywhere." in output
    assert re.search(r"mode flash +all at once", output)
    assert main(["invariants", "dry", "--plugin", write(INVARIANTS)]) == 0
    assert "Nobody gets wet." in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("[Flood, Flash]", "[Fault]", "Fault needs a `kind`"),
        ("[Flood, Flash]", "[Flood()]", "is not a subclass of kcontroller_chaos.faults.Fault"),
        ("[Flood, Flash]", "[Flood, Flood]", "provides 'flood' twice"),
        ("[Flood, Flash]", "None", "failed in kcontroller_faults"),
        ("[Flood, Flash]", "[1 / 0]", "failed in kcontroller_faults: ZeroDivisionError"),
        ('kind = "flood"', 'kind = "Flood!"', "needs a `kind` of lowercase letters"),
        ('kind = "flood"', 'kind = "flood"\n    claims = ("boat",)', "`claims` = ('boat',); expected a tuple of"),
        ("@dataclass(frozen=True, kw_only=True)\nclass Flood", "class Flood", "is not decorated with @dataclass"),
        ("[Flood, Flash]", "[type('Deep', (Flood,), {'depth_m': 9})]", "is not decorated with @dataclass"),
        ("    async def inject(self, on):\n        pass\n", "", "has no method `inject`"),
        (
            'kind = "flood"',
            'kind = "flood"\n    exit_statuses = (-9)',
            "`exit_statuses` = -9, expected a tuple of int",
        ),
        ('kind = "flood"', 'kind = "flood"\n    needs = ("boat",)', "expected a tuple of Capability"),
        ('kind = "flood"', 'kind = "flood"\n    min_cluster_nodes = "2"', "`min_cluster_nodes` = '2', expected int"),
        (
            'kind = "flood"',
            'kind = "flood"\n    def verify_active(self, on): pass',
            "`verify_active` that is not `async def`",
        ),
        ("async def observe", "def observe", "has a method `observe` that is not `async def`"),
        (
            "observe(self, on)",
            "observe(self)",
            "has a method `observe` with a wrong signature: write `observe(self, on)`",
        ),
        ("depth_m: float", "depth_m: list", "the type of depth_m is <class 'list'>, not str, int, float or bool"),
        ("depth_m: float", "target: float", "has a parameter `target`, which is a reserved key"),
        ("parameter(1.5,", "parameter(99.0,", "invalid default for depth_m: 99.0 is not a number up to 10 m"),
    ],
)
def test_invalid_fault_error_names_the_plugin(
    write: Write, old: str, new: str, problem: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert old in FAULTS
    name = write(FAULTS.replace(old, new))
    with pytest.raises(UsageError) as raised:
        load_catalogue([name])
    assert problem in str(raised.value)
    assert name in str(raised.value)
    for command in (["faults"], ["campaign", "plan", str(SMOKE)], ["plugins", "list"]):
        assert main([*command, "--plugin", name]) == 2
        output = capsys.readouterr()
        assert name in output.err + output.out


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("[Dry]", "[Invariant]", "has no `name`"),
        ("[Dry]", "[Dry()]", "is not a subclass of kcontroller_chaos.invariants.Invariant"),
        ("[Dry]", "[Dry, Dry]", "two plugins provide the invariant 'dry'"),
        ('source = "common sense"', "", "has no `source`"),
        ("kind = SAFETY", 'kind = "maybe"', "has the kind 'maybe'; expected safety or liveness"),
        ("def check(self, history)", "def check(self)", "define check(self, history)"),
        ("def check(self, history)", "def chek(self, history)", "has no method `check`"),
    ],
)
def test_invalid_invariant_error_names_the_plugin(write: Write, old: str, new: str, problem: str) -> None:
    assert old in INVARIANTS
    name = write(INVARIANTS.replace(old, new))
    with pytest.raises(UsageError) as raised:
        load_catalogue([name])
    assert problem in str(raised.value)
    assert name in str(raised.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "faults",
        exhaustive("invariants"),
        exhaustive("selectors"),
        exhaustive("assignments"),
        exhaustive("mutants"),
        "campaign plan",
    ],
)
@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("def broken(:\n", "cannot be imported: SyntaxError"),
        (FAULTS.replace("@hookimpl\n", ""), "kcontroller_faults is not marked with @hookimpl"),
        (FAULTS.replace("def kcontroller_faults", "def kcontroller_fault"), "unknown hook kcontroller_fault"),
        ("", "it implements no hook"),
    ],
)
def test_every_command_reports_an_invalid_plugin_module(
    write: Write, command: str, text: str, problem: str, capsys: pytest.CaptureFixture[str]
) -> None:
    name = write(text)
    words = [*command.split(), *([str(SMOKE)] if "campaign" in command else [])]
    assert main([*words, "--plugin", name]) == 2
    output = capsys.readouterr().err
    assert f"the plugin {name}" in output
    assert problem in output


@pytest.mark.parametrize(("ends", "verdict"), [(True, "held"), (False, "violated")])
def test_plugin_fault_may_end_a_process_if_declared(ends: bool, verdict: str) -> None:
    asked = {
        "kind": "fault.asked",
        "fault": "f",
        "fault_kind": "flood",
        "mode": None,
        "node": 1,
        "nodes": [1],
        "ends_process": ends,
    }
    exited = {"kind": "process.exited", "node": 1, "status": 7}
    tree = {"kind": "zk.tree", "brokers": []}
    events = [{"writer": "engine", "seq": n, "t_us": n, **event} for n, event in enumerate((asked, exited, tree))]
    assert named("nodes-stay-up").check(History(tuple(events))).verdict == verdict


EVENT = {"writer": "engine", "seq": 0, "t_us": 0, "kind": "run.ended"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "seen"),
    [
        ("return None", "Dry.check returned None, which is not a Verdict"),
        ("return 1 / 0", "Dry.check raised ZeroDivisionError: division by zero"),
        ("raise SystemExit(3)", "Dry.check raised SystemExit: 3"),
        ("return Verdict(verdict='perhaps')", "Dry.check returned the verdict 'perhaps'"),
        ("return Verdict.violated(1, seen='x', where='y', witness={'a': object()})", "cannot be written as JSON"),
        ("return Verdict.violated(1, seen='x', where='y', witness={'a': float('nan')})", "cannot be written as JSON"),
        (
            "return Verdict.of(len(history.events) > 0)",
            "Dry.check returned `checks` = True, which is not a non-negative 64-bit integer",
        ),
        ("return Verdict.of(2**63)", "which is not a non-negative 64-bit integer"),
        (
            "return Verdict.violated(1, seen=None, where='y', witness={})",
            "returned `seen` = None, which is not a string",
        ),
        (
            "return Verdict.violated(1, seen='x', where='y', witness='zxid 5')",
            "the witness 'zxid 5', which is not a mapping",
        ),
        ("return Verdict.violated(1, seen='x', where='y', witness={'t_us': 1.5})", "a witness with `t_us` = 1.5"),
        (
            "return Verdict.violated(1, seen='x', where='y', witness={'t_us': -(2**63)})",
            "a witness with `t_us` = -9223372",
        ),
        ("return Verdict.violated(1, seen='x', where='y', witness={'zxid': 'abc'})", "a witness with `zxid` = 'abc'"),
        (
            "return Verdict.violated(1, seen='x', where='y', witness={'believed': [1]})",
            "a witness with `believed` = [1]",
        ),
    ],
)
def test_failing_invariant_is_unknown_and_others_still_run(write: Write, answer: str, seen: str) -> None:
    known = load_catalogue([write(INVARIANTS.replace("return Verdict.of(len(history.events))", answer))])
    found = {
        entry["name"]: entry for entry in evaluate_history(History((EVENT,)), None, known.invariants)["invariants"]
    }
    assert found["dry"]["verdict"] == "unknown"
    assert seen in found["dry"]["seen"]
    unconditional = [one for one in known.invariants if not any(getattr(one, name) for name in CONDITIONS)]
    assert len(found) == len(unconditional) > 10


def test_hanging_invariant_is_unknown_and_others_still_run(write: Write, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(invariants, "CHECK_TIMEOUT_S", 0.1)
    known = load_catalogue([write(INVARIANTS.replace("return Verdict.of(len(history.events))", "while True: pass"))])
    found = {
        entry["name"]: entry for entry in evaluate_history(History((EVENT,)), None, known.invariants)["invariants"]
    }
    assert found["dry"]["verdict"] == "unknown"
    assert found["dry"]["timed_out"]
    assert f"Dry.check: the call did not return within {scaled(0.1):g} s; it was stuck at " in found["dry"]["seen"]
    unconditional = [one for one in known.invariants if not any(getattr(one, name) for name in CONDITIONS)]
    assert len(found) == len(unconditional) > 10


def test_invariant_cannot_mutate_the_shared_history(write: Write) -> None:
    meddling = "history.events[0]['isr'].clear(); return Verdict.of(1)"
    known = load_catalogue([write(INVARIANTS.replace("return Verdict.of(len(history.events))", meddling))])
    history = History(({**EVENT, "isr": [1]},))
    assert known.invariant("dry").evaluate(history)["verdict"] == "held"
    assert history.events[0]["isr"] == [1]
