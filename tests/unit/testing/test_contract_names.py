"""The contracts use the user's names, count what they checked, and let the user waive policy rules."""

import json
import logging
import shlex
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.testing import assignment_request
from pytest_kcontroller.testing.name_discovery import discover_names, matching_topics
from pytest_kcontroller.testing.names import Names, Pool
from pytest_kcontroller.testing.rules import Outcome
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from tests.tools.programs import run_pytest
from tests.tools.tiers import exhaustive
from tests.unit.testing import site_plugins

PLUGIN = ["--plugin", site_plugins.__name__]


@dataclass(slots=True)
class Site:
    name: str
    hosts: frozenset[int]


@pytest.mark.parametrize(
    ("options", "brokers", "racks"),
    [
        ({"rack": "eu-west-1a", "broker": 1003}, (1003,), ("eu-west-1a",)),
        ({"banned": "1001, 1002", "more": ["1003"], "range": "7-9"}, (7, 8, 9, 1001, 1002, 1003), ()),
        ({"weights": {"1001": 50, 1002: 0.5}, "max_bytes": 10**9, "on": True, "none": -1}, (1001, 1002), ()),
        ({"big": 2**40, "min_broker_id": 1000}, (1000,), ()),
        ({"counts": {"east": 2, "west": 1}}, (), ("east", "west")),
        ({"racks": {"1001": "east"}}, (1001,), ("east",)),
        ({"zones": {"east": [[1001], (1002,)]}}, (1001, 1002), ("east",)),
        ({"rack": "1"}, (1,), ("1",)),
        ({"weights": "1001:east,1002:west"}, (1001, 1002), ("1001:east", "1002:west", "east", "west")),
        ({"leader_per_topic": {"orders": 1003}}, (1003,), ()),
        ({"sites": [Site("fra-1", frozenset({1003}))], "log": logging.getLogger("a")}, (1003,), ("fra-1",)),
    ],
)
def test_finds_names_in_options_and_attributes(options: dict[str, Any], brokers: tuple, racks: tuple) -> None:
    for names in (discover_names(object(), options), discover_names(SimpleNamespace(**options), {})):
        assert (names.brokers.all, names.racks.all) == (brokers, racks)


def test_finds_defaults_class_attributes_and_closures() -> None:
    def factory(standby: int) -> type:
        class Configured:
            name, reasons, BANNED = "configured", ("offline",), (1002,)

            def __init__(self, rack: str = "fra-1", broker: int = 1001) -> None:
                self.myself = self

            def select(self) -> int:
                return standby

        return Configured

    names = discover_names(factory(1003)(), {"broker": 1004})
    assert (names.brokers.all, names.racks.all) == ((1002, 1003, 1004), ("fra-1",))


@pytest.mark.slow
def test_a_named_broker_gets_every_role_even_beside_a_long_list() -> None:
    names = Names(Pool.of([1003], range(2000, 2300)), Pool.of(["eu-west-1a"]))
    cases = [case for case in SelectorRules(tuple(ElectionReason)).small_cases(names) if 1003 in case["replicas"]]
    for reason in ElectionReason:
        roles = {
            role
            for case in cases
            if case["reason"] == reason
            for role, has in {
                "leader": case["leader"] == 1003,
                "follower": case["leader"] != 1003 and 1003 in case["isr"],
                "dead": 1003 in case.get("dead", ()),
                "shutting down": 1003 in case.get("shutting_down", ()),
                "out of sync": 1003 not in case["isr"],
                "in the rack": case.get("racks", {}).get(1003) == "eu-west-1a",
            }.items()
            if has
        }
        assert len(roles) == 6, (reason, roles)


@pytest.mark.parametrize(("existing", "holds"), [((0, 1), True), ((0, 9), False), ((0, 2), False)])
def test_only_replicas_that_may_stay_excuse_a_shared_rack(existing: tuple[int, int], holds: bool) -> None:
    request = assignment_request(
        [0, 1, 2], replication_factor=2, racks={0: "a", 1: "a", 2: "b"}, existing={0: existing}
    )
    outcome = Outcome("", {0: (0, 1)})
    assert (
        dict(StrategyRules(rack_aware=True).evaluate({}, request, outcome, lambda _: outcome))["racks"] == ""
    ) == holds


def check(command: str, capsys: pytest.CaptureFixture[str]) -> tuple[int, dict[str, Any]]:
    status = main(["plugins", "check", *PLUGIN, *shlex.split(command), "--json"])
    return status, json.loads(capsys.readouterr().out)


def with_verdict(document: dict[str, Any], verdict: str) -> set[str]:
    return {rule["name"] for rule in document["rules"] if rule["verdict"] == verdict}


PER_RACK = """per-rack --option 'counts={"east":3,"west":2}' --waive rejections"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "failed"),
    [
        exhaustive("pinned", set()),
        ("pinned:faulty=true", {"safety"}),
        exhaustive("demoted:brokers=1003,1004 --waive preferred-election", set()),
        exhaustive("demoted:brokers=1003,faulty=true --waive preferred-election,unclean-election", {"availability"}),
        exhaustive(PER_RACK, set()),
        exhaustive(f"{PER_RACK} --option faulty=true", {"placement", "added-partitions"}),
        exhaustive("cordon:faulty=true --waive spread", {"placement", "added-partitions"}),
        exhaustive("keeps-replicas --racks any", {"placement"}),
        ("one-site --may-reject --rack-names fra-1", set()),
    ],
)
def test_verdicts_for_production_names(command: str, failed: set[str], capsys: pytest.CaptureFixture[str]) -> None:
    status, document = check(command, capsys)
    assert (with_verdict(document, "failed"), status) == (failed, 1 if failed else 0)
    assert all(rule["inputs"] for rule in document["rules"] if rule["verdict"] == "passed")


@pytest.mark.slow
def test_a_contract_that_checked_nothing_does_not_pass(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    layout = tmp_path / "layout.json"
    layout.write_text('{"partitions": [{"topic": "billing", "partition": 0, "replicas": [1001, 1002]}]}')
    status, document = check(f"one-site --may-reject --brokers 7 --layout {layout}", capsys)
    assert (status, document["passed"], document["waived"]) == (4, False, ["rejections"])
    assert with_verdict(document, "never exercised") == {
        "placement",
        "added-partitions",
        "spread",
        "racks",
        "consistent-racks",
    }
    assert document["unused_names"] == {"brokers": [7, 1001, 1002], "racks": [], "topics": ["billing"]}


@pytest.mark.slow
def test_the_output_names_the_brokers_and_the_waiver(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["plugins", "check", *PLUGIN, "cordon", "--may-reject"]) == 1
    output = capsys.readouterr().out
    assert "\nbrokers used: 1003\n" in output
    assert '  policy  if this is intended, add "spread" to the list `kcontroller_waive` ' in output
    hint = "(if your cluster has racks, pass --rack-names)"
    assert output.endswith(f"; never exercised: racks, consistent-racks {hint}; waived: rejections\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("pinned --waive availability", "--waive: `availability` is a safety rule, which cannot be waived"),
        ("cordon --waive spread,placement", "`placement` is a safety rule"),
        ("cordon --waive spraed", "unknown rule 'spraed'\n  -> did you mean `spread`?"),
        ("cordon --brokers 1,x", "--brokers: 'x' is not a broker id"),
        ("cordon --rack-names a,,b", "--rack-names: '' is not a rack"),
        ("cordon --layout missing.txt", "missing.txt"),
        ("pinned:rack=a --option rack=b", "`rack` is also set in 'pinned:rack=a'"),
    ],
)
def test_rejects_invalid_arguments(command: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["plugins", "check", *PLUGIN, *command.split()]) == 2
    assert message in capsys.readouterr().err


CLASSES = """
from pytest_kcontroller.testing import AssignmentStrategyContract
from site_plugins import Cordon, OneSite

class TestWaived(AssignmentStrategyContract):
    strategy = Cordon()
    waive = ["spread"]

class TestPolicy(AssignmentStrategyContract):
    strategy = Cordon

class TestNothing(AssignmentStrategyContract):
    strategy = OneSite
    may_reject = True
"""


@pytest.mark.exhaustive
def test_contract_classes_skip_what_they_did_not_check(tmp_path: Path) -> None:
    (tmp_path / "site_plugins.py").write_text(Path(site_plugins.__file__).read_text())
    (tmp_path / "test_site.py").write_text(CLASSES)
    output = run_pytest("-v", "-rs", "-p", "no:cacheprovider", cwd=tmp_path).stdout
    assert "3 failed, 24 passed, 9 skipped" in output
    assert "spread: waived" in output and "racks: never exercised" in output
    assert 'add "spread" to the list `kcontroller_waive`' in output
    assert "TestNothing::test_rule[placement] FAILED" in output and "nothing was checked" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("recipients", "reason", "status", "rules"),
    [
        ("[1,2]", "offline", 0, []),
        ("[]", "offline", 0, []),
        ("[1,2,99]", "offline", 1, ["recipients"]),
        ("[2]", "offline", 1, ["recipients"]),
        ("null", "offline", 1, ["availability"]),
        ("null", "preferred", 0, ["preferred-election"]),
        ("null", "reassigned", 0, ["reassigned-election"]),
        ("null", "controlled_shutdown", 0, ["shutdown-election"]),
    ],
)
def test_run_selector_applies_the_contract(
    recipients: str, reason: str, status: int, rules: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    view = tmp_path / "view.json"
    view.write_text('{"assignment": {"replicas": [1, 2]}, "isr": [1, 2], "brokers": [{"id": 1}, {"id": 2}]}')
    command = ["run-selector", f"notifies:recipients={recipients}", str(view), "--reason", reason, *PLUGIN, "--json"]
    assert main(command) == status
    assert [rule["rule"] for rule in json.loads(capsys.readouterr().out)["broken_rules"]] == rules


def test_patterns_give_topics_and_integers_give_loads():
    options = {"topics": ["payments.*", "*-changelog", "ledger"], "cap": 350, "most": 4000}

    assert matching_topics(options).topics.all == ("payments.x", "x-changelog")
    assert discover_names(object(), options).loads_at_limits(500) == [(349, 350, 351)]
