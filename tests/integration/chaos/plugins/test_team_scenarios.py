"""`plugins check --scenarios` uses a team's names and sizes, and offers a test for a failed call."""

import json
import sys
from pathlib import Path

import pytest

from kcontroller_chaos.layouts.layout import Layout
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.cli import main
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing.broker_failure import fail_busiest_broker
from pytest_kcontroller.testing.call_regression import regression_test
from pytest_kcontroller.testing.names import Names, Pool
from pytest_kcontroller.testing.scenario_names import Renaming, names_in

pytestmark = pytest.mark.simulated

MODULE = "team_plugins"
PLUGINS = """
import time

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.assignment import AssignmentError

class Cordon:
    name = "cordon"

    def __init__(self, brokers=(), forgets=False):
        self.closed = brokers
        self.forgets = forgets

    def assign(self, request, draw):
        closed = () if self.forgets and request.existing else self.closed
        ids = [broker.id for broker in request.brokers if broker.id not in closed]
        if len(ids) < request.replication_factor:
            raise AssignmentError("too few brokers")
        numbers = range(request.first_partition, request.first_partition + request.partitions)
        return {n: [ids[(n + k) % len(ids)] for k in range(request.replication_factor)] for n in numbers}

    def kcontroller_check(self, request, placement):
        assert all(broker not in self.closed for replicas in placement.values() for broker in replicas), "closed"

class Sleepy(RankingSelector):
    name = "sleepy"

    def rank(self, partition, broker):
        time.sleep(0.0125)
        return 0

    def kcontroller_check(self, partition, reason, choice):
        assert partition.partition != 399, "the last partition"

@hookimpl
def kcontroller_assignment_strategies():
    return [Cordon]

@hookimpl
def kcontroller_leader_selectors():
    return [Sleepy]
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / f"{MODULE}.py").write_text(PLUGINS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop(MODULE, None)


def run_test(source):
    names = {}
    exec(source, names)
    (test,) = (value for name, value in names.items() if name.startswith("test_"))
    test()


@pytest.mark.exhaustive
def test_a_bug_about_a_named_broker_is_found_beside_waived_rules(capsys):
    options = ["--plugin", MODULE, "--scenarios", "--waive=spread,rejections,racks", "--rack-names=x,y", "--json"]

    assert main(["plugins", "check", "cordon:brokers=[1007],forgets=true", *options]) == 1

    document = json.loads(capsys.readouterr().out)
    assert [breach["rule"] for breach in document["breaches"]] == ["own-rule"]
    assert {run["verdict"] for run in document["scenarios"]["runs"]} == {"violated"}
    assert [note.partition(":")[0] for note in document["notes"]] == ["skewed placement"]
    for run in document["scenarios"]["runs"]:
        assert Path(run["directory"], "verdicts.json") in Path("runs").glob("plugins/*/*")
    assert document["scenarios"]["names"]["racks"] == ["x", "y"]
    (calls,) = document["scenarios"]["plugin_calls"]
    assert 0 < calls["with_choice"] < calls["calls"]
    test = document["regression_test"]
    assert len(test.splitlines()) <= 12
    with pytest.raises(AssertionError, match="own-rule: closed"):
        run_test(test)
    run_test(test.replace("'forgets': True", "'forgets': False"))


@pytest.mark.exhaustive
def test_scenarios_that_hold_leave_an_existing_directory(tmp_path):
    (tmp_path / "mine").mkdir()

    assert main(["plugins", "check", "offline", "--reason", "offline", "--scenarios", "--out", "mine"]) == 0

    assert list((tmp_path / "mine").iterdir()) == []


@pytest.mark.exhaustive
def test_the_plain_campaign_names_the_options_that_it_does_not_try(capsys):
    options = ["--backend=sim", "--seeds=19", "--plugin", MODULE, "--assignment=cordon:brokers=[10,1007]"]

    assert main(["campaign", "run", "builtin:plugins", *options]) == 0

    output = capsys.readouterr().out
    assert "used the brokers 0, 1, 2, 3, 10, 1001; racks: a, b, c" in output
    assert "match no broker, rack or topic: 1007\n" in output


@pytest.mark.exhaustive
def test_a_slow_batch_hides_no_other_breach():
    layout = Layout((7, 8), {"orders": ((7, 8),) * 400})

    failure = fail_busiest_broker(load_plugins([MODULE]), "sleepy", ElectionReason.OFFLINE, layout, (), limit_s=2)

    problems = {violation.rule: violation for violation in failure.violations}
    assert "of 400 calls returned within plugin_limit_s" in problems["time"].problem
    with pytest.raises(AssertionError, match="the last partition"):
        run_test("\n".join(regression_test(problems["own-rule"], "sleepy", [MODULE])))


@pytest.mark.exhaustive
@pytest.mark.parametrize(("selector", "calls"), [("preferred", 6), ("correct", 10)])
def test_a_selector_that_defines_the_preferred_leader_is_timed_with_every_partition(selector, calls):
    layout = Layout((7, 8), {"orders": ((7, 8),) * 6 + ((8, 7),) * 4})
    plugins = load_plugins(["tests.tools.hunted_plugins"])

    failure = fail_busiest_broker(plugins, selector, ElectionReason.PREFERRED, layout, (), limit_s=scaled(60))

    assert failure.calls == calls


@pytest.mark.parametrize("name", ["outage", "degraded", "healthy", "placement"])
def test_a_renamed_scenario_has_only_the_teams_brokers(name):
    variations = RunSpec.from_file("builtin:plugins").load_campaign().variations
    scenario = variations.document({"racks": "even", "scenario": name})
    configured = Names(Pool.of([7099]), topics=Pool.of(["shop.carts", "shop_carts", "orders"]))

    renamed = Renaming.of(scenario, configured, Names(Pool.of(range(7000, 7100))), turn=1).apply(scenario)

    brokers, _, topics = names_in(renamed).values()
    assert 7099 in brokers
    assert brokers[0] == min(brokers) >= 7000
    assert len(topics) == len(names_in(scenario)["topics"])
    assert len({"shop.carts", "shop_carts"}.intersection(topics)) == 1
    assert {fault["target"] for fault in renamed["faults"]} <= {"others", *(f"node:{broker}" for broker in brokers)}
