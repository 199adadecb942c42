"""Stored data gets the current names of invariants and faults. New input gets an error that names the replacement."""

import json
import shutil
import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.defaults import as_new_file, current_defaults
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.history import former
from kcontroller_chaos.history.rundir import read_document
from kcontroller_chaos.history.upgrade import upgrade_document
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredSchedule
from kcontroller_chaos.znode_invariants import KINDS
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from tests.tools.campaign_texts import SHRUNK_COMMENT, copy_in_report, shrunk_text
from tests.tools.stored_runs import sample_of

CATALOGUE = load_catalogue()
CAMPAIGN = """
campaign = { name = "old", duration_s = 6 }
topics = [{ name = "orders", partitions = 3, replication_factor = 3 }]
"""
KILL = 'faults = [{ kind = "kill", target = "controller", at_s = 1, duration_s = 4 }]\n'
OWNER = 'invariants = [{ kind = "one_owner", path = "/controller" }]\n'


def listed(name):
    kind, _, mode = name.partition(":")
    return f'faults = [{{ kind = "{kind}", mode = "{mode}", at_s = 1, duration_s = 1 }}]\n'


def generated(name):
    return f'generator = {{ faults = ["{name}"], heal_before_end_s = 1 }}\n'


def varied(name):
    return f"[vary.fault.only]\n{listed(name)}"


def expected(invariant):
    return f'expected = [{{ invariant = "{invariant}", faults = ["kill"], reason = "known", until = 2099-01-01 }}]\n'


def as_regression_test(text):
    return RunSpec(campaign=CAMPAIGN + text, schedule=StoredSchedule(1, ())).load_campaign()


def as_shrunk(text):
    return RunSpec(campaign=shrunk_text(CAMPAIGN + text)).load_campaign()


def as_new(text):
    return RunSpec(campaign=CAMPAIGN + text).load_campaign()


stored_forms = pytest.mark.parametrize("load", [as_regression_test, as_shrunk])
places = pytest.mark.parametrize("place", [listed, generated, varied])


def test_the_table_leads_from_unused_names_to_existing_ones():
    names = {invariant.name for invariant in CATALOGUE.invariants}
    names |= {invariant.rule for classes in KINDS.values() for invariant in classes}
    names |= set(CATALOGUE.drawn_fault_names)
    table = former.INVARIANTS | former.FAULTS
    assert set(table.values()) <= names
    assert names.isdisjoint(table)


@pytest.mark.parametrize(
    ("text", "current"),
    [
        ("one-believer(/lock)", "one-claimed-leader(/lock)"),
        ("failovers-end: late; answers-are-true.", "failovers-complete: late; responses-match-zookeeper."),
        ("runs/failovers-end/log", None),
        ("failovers-end.toml", None),
        ("the topic failovers-end has no leader", None),
        ("our-failovers-end", None),
    ],
)
def test_only_a_whole_name_is_translated(text, current):
    assert former.current_text(text) == (current or text)


@stored_forms
@places
@pytest.mark.parametrize(("name", "current"), former.FAULTS.items())
def test_a_stored_campaign_has_the_current_fault(load, place, name, current):
    assert current in load(place(name)).fault_names


@pytest.mark.parametrize("place", [listed, generated, varied, lambda name: KILL.replace("kill", name)])
@pytest.mark.parametrize(("name", "current"), former.FAULTS.items())
def test_a_new_campaign_with_a_former_fault_gets_its_replacement(place, name, current):
    kind, _, mode = current.partition(":")
    with pytest.raises(
        UsageError, match=f'it is now called {current}$|use the kind "{kind}" with .*{mode or "no mode"}'
    ):
        as_new(place(name))


@places
@pytest.mark.parametrize(("name", "current"), former.FAULTS.items())
def test_a_copy_of_a_stored_campaign_is_valid_as_new_input(place, name, current):
    copy = copy_in_report(CAMPAIGN + place(name)).load_campaign()
    assert current in copy.fault_names
    assert (copy.cluster.plugin_defaults, copy.cluster.strict_policies) == ("1.3", False)


def test_a_copy_of_a_stored_gate_keeps_its_short_timeouts_and_its_moment():
    gate = CAMPAIGN + KILL + '[thresholds]\nmax_longest_outage_s = 10\n[[workload]]\nkind = "produce"\n'
    copy = copy_in_report(gate).load_campaign()
    (producer,) = copy.client_workloads
    assert (copy.cluster.session_timeout_ms, producer.workload.request_timeout_s, copy.spread_s) == (3000, 0, 0)


def test_a_copy_with_current_names_and_defaults_gains_only_its_origin():
    text = f'campaign = {{ name = "x", duration_s = 1 }}\n{KILL}'
    copy = tomllib.loads(as_new_file(text.encode(), Path("campaign.toml"), current_defaults(gate=False)).decode())
    assert copy["campaign"].pop("origin") == "copy"
    assert copy == tomllib.loads(text)


@pytest.mark.parametrize(("name", "current"), former.INVARIANTS.items())
def test_a_known_failure_is_translated_only_in_stored_data(name, current):
    arguments = "(/controller)" if name == "one-believer" else ""
    text = KILL + expected(name + arguments) + OWNER
    for load in (as_regression_test, as_shrunk):
        assert [known.invariant for known in load(text).expected] == [current + arguments]
    with pytest.raises(UsageError, match=f"it is now called {current}"):
        as_new(text)


@stored_forms
@pytest.mark.parametrize(("mode", "covered"), [("sigkill", ["kill"]), ("sigterm", ["kill", "graceful_stop"])])
def test_a_stored_known_failure_of_kill_covers_the_mode_that_the_campaign_uses(load, mode, covered):
    campaign = load(listed(f"kill:{mode}") + expected("epochs-grow"))
    assert [kind for known in campaign.expected for kind in known.faults] == covered


@pytest.mark.parametrize("schedule", [StoredSchedule(1, ()), None], ids=["regression test", "shrunk"])
@pytest.mark.parametrize("text", ["faults = 3", "generator = 3", "generator = { faults = 3 }", "expected = [{}]"])
def test_a_damaged_stored_campaign_gets_the_error_of_its_reader(schedule, text):
    text = f"{SHRUNK_COMMENT}{CAMPAIGN}thresholds = {{ faults_applied = 0 }}\n{text}"
    with pytest.raises(UsageError, match=r"campaign\.toml:\d"):
        RunSpec(campaign=text, schedule=schedule).load_campaign()


@stored_forms
def test_only_a_stored_campaign_may_have_racks_that_look_the_same(load):
    text = 'cluster = { racks = { 0 = "eu-1", 1 = "eu\u20111" } }'
    assert len(set(load(text).cluster.racks.values())) == 2
    with pytest.raises(UsageError, match="look the same"):
        as_new(text)


def test_every_sentence_of_a_stored_verdict_is_translated():
    sentences = {key: ["failovers-end: known"] for key in ("notes", "expected", "lapsed", "did_not_come")}
    invariants = [{"name": "topic-ids-stay", "follows_from": "failovers-end"}]
    parts = {"invariants": {"detail": "failovers-end: late"}}
    faults = [{"id": "answers-are-true"}]
    stored = {"schema": 18, "invariants": invariants, "parts": parts, "faults": faults, **sentences}
    upgraded = upgrade_document(stored, Path("verdicts.json"))
    assert upgraded["invariants"] == [{"name": "topic-ids-stable", "follows_from": "failovers-complete"}]
    assert upgraded["faults"] == faults, "the user chose this id"
    assert "failovers-end" not in json.dumps(upgraded)


@pytest.mark.parametrize(
    ("noop", "mode", "current"),
    [("kill", "", "kill"), ("kill", "sigterm", "kill,graceful_stop"), ("partition:one", "", "partition:control")],
)
def test_a_stored_run_skips_the_faults_that_it_skipped(noop, mode, current, tmp_path):
    run = shutil.copytree(sample_of(18), tmp_path / "run")
    (run / "campaign.toml").write_text(CAMPAIGN + listed(f"kill:{mode}"))
    metadata = json.loads((run / "run.json").read_text())
    (run / "run.json").write_text(json.dumps(metadata | {"noop_fault": noop}))
    assert read_document(run / "run.json")["noop_fault"] == current


@pytest.mark.parametrize(
    ("arguments", "current"),
    [
        ("invariants failovers-end", "failovers-complete"),
        ("campaign run builtin:smoke --backend sim --noop-fault kill:sigkill", "kill"),
    ],
)
def test_a_command_names_the_replacement(arguments, current, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main(arguments.split()) == 2
    assert f"it is now called {current}\n" in capsys.readouterr().err


def test_a_plugin_cannot_use_a_former_name(pytester):
    pytester.makepyfile(
        former_name="""
        from kcontroller_chaos.invariants.failovers_complete import FailoversComplete
        from pytest_kcontroller.hookspecs import hookimpl

        class Ours(FailoversComplete):
            name = "failovers-end"

        @hookimpl
        def kcontroller_invariants():
            return [Ours]
        """
    )
    pytester.syspathinsert()
    with pytest.raises(UsageError, match="it is now called failovers-complete"):
        load_catalogue(["former_name"])


@pytest.mark.parametrize(
    ("names", "hint"),
    [
        (("failovers-end",), "it is now called failovers-complete"),
        (("epochs-grow", "leader-in-irs"), "leader-in-isr"),
        ("epochs-grow", "must be a sequence"),
    ],
)
def test_an_unknown_name_in_a_spec_is_an_error(names, hint):
    with pytest.raises(UsageError, match=hint):
        RunSpec(campaign=CAMPAIGN + KILL, invariants=names).load_campaign()


def test_a_spec_accepts_every_name_that_its_run_can_violate():
    text = CAMPAIGN + KILL + OWNER + "thresholds = { max_recovery_ms = 1 }\n"
    campaign = RunSpec(campaign=text).load_campaign()
    names = ("epochs-grow", campaign.own_invariants[0].name, campaign.limits[0].name)
    limited = RunSpec(campaign=text, invariants=names).load_campaign()
    assert [invariant.name for invariant in limited.catalogue.invariants] == ["epochs-grow"]


def test_a_result_has_the_name_that_the_manual_shows():
    spec = RunSpec(campaign=CAMPAIGN + KILL, backend="sim", keep=False, mutant="KAFKA-3143")
    limited = replace(spec, invariants=("dead-brokers-leave-isr",))
    full, only = InProcessExecutor().run([spec, limited])
    assert "dead-brokers-leave-isr" in full.violated
    assert only.violated == ("dead-brokers-leave-isr",)
