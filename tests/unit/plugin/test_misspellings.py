"""A plugin with a misspelt or invalid attribute is rejected. A helper with a similar name is accepted."""

import sys
from types import ModuleType

import pytest

from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_plugins import RankingSelector, RankingStrategy
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import AssignmentStrategyContract, check_selector_call, check_strategy_call

MODULE = "kct_declared"
BASES = """
import functools, sys
from dataclasses import dataclass

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.workloads import Workload
from kcontroller_plugins import RankingSelector, RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl

class Selector(RankingSelector):
    name = "mine"
    def rank(self, partition, broker): return 0

class Strategy(RankingStrategy):
    name = "mine"

class Plain:
    name = "mine"
    def assign(self, request, draw): return {}

class Careless(Strategy):
    def allow(self, slot, broker): return True

class Template(Strategy):
    def allows(self, slot, broker): return self.allow(slot, broker)

@dataclass(frozen=True, kw_only=True)
class Cordoned:
    def allows(self, slot, broker): pass

class Nap(Fault):
    kind = "nap"
    def declared_effects(self): return []
    async def inject(self, on): pass
    async def observe(self, on): pass

class Rule(Invariant):
    name, kind, expected, source = "rule", "safety", "it holds", "a test"
    def check(self, history): pass

@dataclass(frozen=True, kw_only=True)
class Idle(Workload):
    kind = "idle"
    async def run(self, on): pass

def consult(plugin, slot, broker): return plugin.allow(slot, broker)

def logged(method):
    def call(*arguments): return method(*arguments)
    return call

def function(**attributes):
    def select(partition, reason): pass
    vars(select).update(name="mine", select=select, **attributes)
    return select
"""
HOOKS = {"Selector": "leader_selectors", "Nap": "faults", "Rule": "invariants", "Idle": "workloads"}
HOOKS |= {"function": "leader_selectors", "Cordoned, Selector": "leader_selectors"}
FROZEN = "@dataclass(frozen=True, kw_only=True)"


@pytest.fixture
def install(monkeypatch):
    def install(base, body):
        """`body` has the lines of a subclass of `base`, after its decorator if any, or the keywords of a function."""
        lines = body.split(" | ")
        decorator = lines.pop(0) if body.startswith("@dataclass") else ""
        source = "\n    ".join([f"{decorator}\nclass Mine({base}):", *lines])
        if base == "function":
            source = f"Mine = function({body})"
        hook = HOOKS.get(base, "assignment_strategies")
        module = ModuleType(MODULE)
        monkeypatch.setitem(sys.modules, MODULE, module)
        exec(f"{BASES}\n{source}\n@hookimpl\ndef kcontroller_{hook}(): return [Mine]", vars(module))
        return hook

    return install


@pytest.fixture
def load(install):
    def load(base, body):
        hook = install(base, body)
        if hook in ("faults", "invariants", "workloads"):
            return load_catalogue([MODULE], installed=False)
        plugins = load_plugins([MODULE], installed=False)
        return (plugins.selectors if hook == "leader_selectors" else plugins.assignments).make("mine")

    return load


@pytest.mark.parametrize(
    ("base", "body", "meant"),
    [
        ("Selector", "def kcontroller_chek(self, partition, reason, choice): pass", "kcontroller_check"),
        ("Selector", "def kcontroler_check(self, choice): pass", "kcontroller_check"),
        ("Selector", "def controller_check(self, *call): pass", "kcontroller_check"),
        ("Selector", "def kcontroller_validate(self, partition, reason, choice): pass", "kcontroller_check"),
        ("Selector", "def check(self, partition, reason, choice): pass", "kcontroller_check"),
        ("Strategy", "def check(self, a, b): pass", "kcontroller_check"),
        ("Selector", "kcontroller_waivers = ['unclean-election']", "kcontroller_waive"),
        ("Selector", "defines_prefered_leader = True", "defines_preferred_leader"),
        ("Selector", "definesPreferredLeader = True", "defines_preferred_leader"),
        ("Selector", "need_log_end = 'unclean'", "needs_log_ends"),
        ("Selector", "def __init__(self): self.needs_configs = True", "needs_config"),
        ("Selector", "@dataclass | need_config: bool = True", "needs_config"),
        ("Selector", "@dataclass(frozen=True, slots=True) | need_config: bool = True", "needs_config"),
        ("Selector", "reason = 'offline'", "reasons"),
        ("Selector", "@dataclass | resons: tuple = ('offline',)", "reasons"),
        ("Selector", "def selct(self, partition, reason): return super().select(partition, reason)", "select"),
        ("Selector", "def rnak(self, partition, broker): pass", "rank"),
        ("function", "kcontroller_chek=lambda partition, reason, choice: True", "kcontroller_check"),
        ("Strategy", "def allow(self, slot, broker): pass", "allows"),
        ("Strategy", "def allow(self, slot, broker): return self.policy.allow(broker)", "allows"),
        ("Strategy", "def is_allowed(self, slot, broker): pass", "allows"),
        ("Strategy", "@staticmethod | def allwos(a, b): pass", "allows"),
        ("Strategy", "@classmethod | def Allows(cls, a, b): pass", "allows"),
        ("Strategy", "@logged | def alows(self, a, b): pass", "allows"),
        ("Strategy", "def __init__(self): self.allow = lambda slot, broker: True", "allows"),
        ("Strategy", "def ranks(self, a, b): pass", "rank"),
        ("Strategy", "def permits(self, slot, broker): pass", "allows` or `rank"),
        ("Strategy", "def score(self, slot, broker): pass", "allows` or `rank"),
        ("Strategy", "def verify(self, request, placement): pass", "kcontroller_check"),
        ("Selector", "def kc_check(self, partition, reason, choice): pass", "kcontroller_check"),
        ("Strategy", "takes_turn = False", "take_turns"),
        ("Careless", "pass", "allows"),
        ("Plain", "def assignall(self, requests, draw): pass", "assign_all"),
        ("Nap", f"{FROZEN} | async def heall(self, on): pass", "heal"),
        ("Nap", f"{FROZEN} | def declare_effects(self): pass", "declared_effects"),
        ("Nap", f"{FROZEN} | end_session = True", "ends_session"),
        ("Rule", "need_records = True", "needs_records"),
        ("Idle", f"{FROZEN} | async def final_reads(self, on): pass", "final_read"),
    ],
)
def test_a_misspelt_attribute_is_rejected(load, base, body, meant):
    with pytest.raises(UsageError, match=f"does not use; did you mean `{meant}`"):
        load(base, body)


@pytest.mark.parametrize(
    ("base", "body", "message"),
    [
        ("Selector", "needs_log_ends = 'false'", "use True or False or 'unclean'"),
        ("Selector", "def needs_log_ends(self): return False", "a method as `needs_log_ends`"),
        ("Selector", "def __init__(self): self.needs_log_ends = True", "only the class counts"),
        ("Selector", "needs_log_ends = True | def __init__(self): self.needs_log_ends = False", "only the class"),
        ("Selector", "def __init__(self): self.defines_preferred_leader = True", "only the class counts"),
        ("Selector", "def __init__(self): self.reasons = ['offline']", "only the class counts"),
        ("Selector", "def reasons(self): return ['offline']", "invalid reasons"),
        ("Selector", "kcontroller_check = True", r"define a method `kcontroller_check\(self, partition, reason, "),
        ("function", "defines_preferred_leader=True", "only the class counts"),
        ("Strategy", "needs_config = ['retention.ms']", "use True or False"),
        ("Strategy", "def needs_config(self): return True", "a method as `needs_config`"),
        ("Strategy", "take_turns = 'false'", "use True or False"),
        ("Strategy", "take_turns = None", "use True or False"),
        ("Strategy", "allows = [1, 2]", "define a method `allows"),
        ("Strategy", "pass\ndef allows(self, slot, broker): pass", "`allows`, which is outside its class; indent"),
        ("Selector", "def allows(self, partition, broker): pass", "called only in a strategy"),
    ],
)
def test_an_invalid_value_is_rejected(load, base, body, message):
    with pytest.raises(UsageError, match=message):
        load(base, body)


ALLOW = "def allow(self, slot, broker): pass"


@pytest.mark.parametrize(
    ("base", "body"),
    [
        ("Strategy", "def allow(self, broker): pass"),
        ("Strategy", f"{ALLOW} | def allows(self, slot, broker): pass"),
        ("Strategy", f"{ALLOW} | allows = allow"),
        ("Strategy", f"{ALLOW} | def rank(self, slot, broker): return not self.allow(slot, broker)"),
        ("Strategy", f"{ALLOW} | @logged | def rank(self, slot, broker): return (lambda: self.allow)()"),
        ("Strategy", f"{ALLOW} | @functools.cache | def rank(self, slot, broker): return self.allow"),
        ("Strategy", f"{ALLOW} | def rank(self, slot, broker): return consult(self, slot, broker)"),
        ("Strategy", "def rank_a(self, a, b): pass | def assign(self, r, d): return getattr(self, f'rank_{r.topic}')"),
        ("Strategy", "def __init__(self): self.allowed, self.allow, self.ranks = {1}, [2], {}"),
        ("Strategy", "def allowed(self, topic, broker): pass | def rank_of(self, topic, broker): pass"),
        ("Strategy", "def take_turn(self): pass | turns = True | def assigned(self, a, b): pass"),
        ("Strategy", "def __init__(self, take_turns=False): self.take_turns = take_turns"),
        ("Strategy", "pass\ndef allows(slot, broker): pass"),
        ("Strategy", "pass\ndef allows(self, slot, broker): pass\nclass Other(Strategy): allows = allows"),
        ("Strategy", "def rank(self, s, b): return allows(self, s, b)\ndef allows(self, slot, broker): pass"),
        ("Selector", "def allows(self, p, b): pass | def rank(self, p, b): return not self.allows(p, b)"),
        ("Selector", "def allows(self, slot, broker): pass | def assign(self, request, draw): pass"),
        ("Strategy", "def check(self, a, b): pass | kcontroller_check = check"),
        ("Strategy", "def check(self, a, b): pass | def allows(self, slot, broker): return self.check(slot, broker)"),
        ("Strategy", "def score(self, slot, broker): pass | def rank(self, slot, broker): pass"),
        ("Strategy", "def _score(self, slot, broker): pass | def cost(self, topic, broker): pass"),
        ("Cordoned, Selector", "pass"),
        ("Template", ALLOW),
        ("Careless", "def allows(self, slot, broker): pass"),
        ("Plain", f"{ALLOW} | rank = 3 | take_turns = 'always'"),
        ("Plain", "def __getattr__(self, name): return 1"),
        ("Selector", "needs_log_ends = 'unclean' | reasons = ('offline',) | kcontroller_waive = ['unclean-election']"),
        ("Selector", "needs_log_ends = True | def __init__(self): self.needs_log_ends = True"),
        ("Selector", "@dataclass(slots=True) | needs_log_ends: bool = False | reasons: tuple = ()"),
        ("Selector", "@dataclass | reason: str = 'offline' | reasons: tuple = ('offline',)"),
        ("Selector", "def __init__(self, reason='offline'): self.reason, self.reasons = reason, []"),
        ("Selector", "def __init__(self): self.reasons = ['offline'] | def rank(self, p, b): return self.reasons"),
        ("Selector", "reason = 'maintenance' | REASONS = ('offline',) | selects = 0"),
        ("Selector", "def selected(self, partition, reason): pass | def rank_of(self, partition, broker): pass"),
        ("Selector", "controller_rack = 'a' | controller_ids = [1] | preferred_leader = 2 | kcontroller_version = 2"),
        ("Selector", "def check(self, a, b): pass | def _select(self, a, b): pass | def need_config(self): pass"),
        ("Selector", "kcontroller_check = None | needs_config = property(lambda self: True)"),
        ("Selector", "defines_preferred_leader = property(lambda self: sys.exit(1))"),
        ("function", "needs_config=True, kcontroller_check=lambda *call: True"),
        ("Nap", f"{FROZEN} | model: str = 'a' | claim: str = 'b' | async def healed(self, on): pass"),
        ("Nap", f"{FROZEN} | keep_session: bool = True | async def heal(self, on): return self.keep_session"),
        ("Rule", "time = 3 | def checks(self, history): pass | def check(self, history): return self.checks(history)"),
    ],
)
def test_a_correct_plugin_is_accepted(load, base, body):
    assert load(base, body) is not None


@pytest.mark.parametrize(
    ("base", "command"),
    [
        ("Selector", "plugins check mine"),
        ("Selector", "run-selector mine {}"),
        ("Selector", "campaign run builtin:smoke --backend sim --selector all=mine"),
        ("Strategy", "compare builtin:smoke --b assignment=mine"),
        ("Strategy", "rebalance layout.json --assignment mine"),
    ],
)
def test_a_command_rejects_a_misspelt_attribute(install, base, command, tmp_path, monkeypatch, capsys):
    install(base, "def kcontroller_chek(self, *call): pass")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "layout.json").write_text('{"partitions": [{"topic": "a", "partition": 0, "replicas": [1]}]}')
    assert main([*command.split(), "--plugin", MODULE]) == 2
    assert "did you mean `kcontroller_check`?" in capsys.readouterr().err


class Cordon(RankingStrategy):
    def allow(self, slot, broker):
        return broker.id != 0


def test_a_single_call_rejects_a_misspelt_attribute():
    with pytest.raises(UsageError, match="did you mean `allows`"):
        check_strategy_call(Cordon, brokers=[0, 1])


@pytest.mark.slow
def test_a_contract_rejects_a_misspelt_attribute():
    class Contract(AssignmentStrategyContract):
        strategy = Cordon

    with pytest.raises(pytest.fail.Exception, match="did you mean `allows`"):
        Contract().test_rule("exceptions")


def test_a_single_call_rejects_undeclared_log_ends():
    class Forgetful(RankingSelector):
        def rank(self, partition, broker):
            return partition.log_ends.get(broker, ())

    with pytest.raises(RuntimeError, match="needs_log_ends"):
        check_selector_call(Forgetful, replicas=[1, 2])
