"""The options of `kcontroller drill`, and the campaign of each drill. tests/integration/kafka/test_drills.py runs them."""

import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.drills.merging import Drills
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import RunSpec, RunSummary, describe
from kcontroller_chaos.search.drill_advice import advice_lines
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError

PIPELINE = ("--input", "orders", "--output", "invoices")
COMMAND = ("--", "{python}", "-c", "pass", "{bootstrap}")
ON_REQUEST = ("tombstone", "malformed-value", "repeated-input")
OWN = """\
[drill]
name = "slow-link"
description = "The broker responds late."

[[faults]]
kind = "latency"
mode = "client"
target = "node:0"
at_s = 1
duration_s = 2
"""


@pytest.fixture
def save(tmp_path, monkeypatch):
    """Returns the campaign that the options stand for."""
    monkeypatch.chdir(tmp_path)

    def save(*options, plugins=()):
        assert main(["drill", "--save", "billing.toml", *options, *COMMAND]) == 0
        return RunSpec.from_file("billing.toml", plugins=plugins)

    return save


def documents(spec, *names):
    return {drill.drill.name: tomllib.loads(drill.campaign) for drill in spec.for_drills(names or None)}


def application(document):
    return next(table for table in document["workload"] if table["kind"] == "command")


@pytest.mark.slow
def test_every_drill_is_an_ordinary_campaign(save):
    drills = save(*PIPELINE, *(f"--also={name}" for name in ON_REQUEST)).for_drills()
    assert len(drills) == 18
    assert [bool(drill.load_campaign().faults) for drill in drills] == [False, *[True] * 17]
    assert {drill.backend for drill in drills} == {"kafka"}
    assert RunSpec.from_file("billing.toml::eviction") in drills


@pytest.mark.parametrize(
    ("options", "name", "reason"),
    [
        (("--output", "invoices"), "backlog", "the application has no input"),
        (("--input", "orders", "--sink", "cat {dir}/ids"), "lost-replies", "the application has no output topic"),
        ((*PIPELINE, "--singleton"), "second-copy", "the application is a singleton"),
        ((*PIPELINE, "--skip", "eviction"), "eviction", "`skip` names it"),
    ],
)
def test_a_drill_that_cannot_apply_is_left_out_with_its_reason(save, options, name, reason):
    drills = Drills(save(*options).load_campaign())
    assert drills.left_out[name] == reason
    assert name not in drills.names
    assert len(drills.names) + len(drills.left_out) == 15


@pytest.mark.parametrize(
    ("declared", "strict"),
    [
        ("allowed", ["repeated-input"]),
        ("after-crash", ["graceful-restart", "lost-replies", "repeated-input"]),
        ("never", ["graceful-restart", "lost-replies", "repeated-input", "early-kill", "second-copy"]),
    ],
)
def test_duplicates_are_forbidden_only_as_declared(save, declared, strict):
    spec = save(*PIPELINE, "--duplicates", declared)
    drills = documents(spec, "graceful-restart", "lost-replies", "repeated-input", "early-kill", "second-copy")
    assert [name for name, drill in drills.items() if application(drill)["expect"][0].get("no_duplicates")] == strict


def test_an_order_needs_a_key_for_each_partition(save):
    (baseline,) = documents(save(*PIPELINE, "--in-order", "--respawn"), "baseline").values()
    assert baseline["workload"][0]["key"] == "key-{partition}"
    assert application(baseline)["expect"][0]["in_order"] and application(baseline)["respawn"]


@pytest.mark.parametrize(("own", "nodes"), [("", [1, 2, 3]), ("nodes = [7, 8]", [[7, 8], [7, 8], 3])])
def test_a_drill_adds_brokers_and_replicas_but_takes_none_away(save, own, nodes):
    spec = save(*PIPELINE)
    spec = replace(spec, campaign=spec.campaign.replace("[cluster]", f"[cluster]\n{own}"))
    drills = documents(spec, "baseline", "coordinator-kill", "rolling-restart")
    assert [drill["cluster"]["nodes"] for drill in drills.values()] == nodes
    assert [topic["replication_factor"] for topic in drills["rolling-restart"]["topics"]] == [3, 3]


def test_a_team_adds_a_drill_in_a_file(save):
    Path("slow.toml").write_text(OWN)
    spec = save(*PIPELINE, "--also", "slow.toml")
    assert Drills(spec.load_campaign()).names[-1] == "slow-link"
    assert RunSpec.from_file("billing.toml::slow-link").load_campaign().faults[0].fault.kind == "latency"

    Path("slow.toml").write_text(OWN.replace("at_s", "at"))
    with pytest.raises(UsageError, match=r"slow\.toml:9"):
        spec.for_drills()
    Path("slow.toml").write_text(OWN.replace("at_s = 1", "at_s = 10"))
    with pytest.raises(UsageError, match=r"slow\.toml: `faults\.at_s`: 10 s is after the end"):
        spec.for_drills()


def test_a_saved_campaign_finds_its_drills_from_its_own_folder(save):
    Path("slow.toml").write_text(OWN)
    Path("ci").mkdir()
    assert main(["drill", "--save", "ci/billing.toml", *PIPELINE, "--also", "slow.toml", *COMMAND]) == 0
    assert RunSpec.from_file("ci/billing.toml::slow-link").drill.name == "slow-link"


def test_a_plugin_adds_a_drill(save, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    Path("slow.toml").write_text(OWN)
    hook = (
        "from pytest_kcontroller.hookspecs import hookimpl\n@hookimpl\ndef kcontroller_drills(): return ['slow.toml']"
    )
    Path("slow_link_drill.py").write_text(hook)
    spec = save(*PIPELINE, plugins=["slow_link_drill"])
    assert Drills(spec.load_campaign()).names[-1] == "slow-link"


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (PIPELINE, "the application's command is missing"),
        (COMMAND, "no topic is named"),
        ((*PIPELINE, "--", "python app.py {bootstrap}"), "remove the quotes"),
        ((*PIPELINE, "KAFKA={bootstrap}", "python", "-u", "app.py"), "pass that with --env"),
        (("--input", "orders", "--sink", "PGPASSWORD=open-sesame psql", *COMMAND), "starts with PGPASSWORD=, but no"),
        ((*PIPELINE, "--", "no-such-program", "{bootstrap}"), "no-such-program"),
        ((*PIPELINE, "--", "{python}", "app.py"), "does not get the brokers' address"),
        ((*PIPELINE, "--value", "17", *COMMAND), "without {n}, all records would be equal"),
        ((*PIPELINE, "--env", "KAFKA", *COMMAND), "write NAME=VALUE"),
        ((*PIPELINE, "--skip", "evict", *COMMAND), "did you mean"),
        ((*PIPELINE, "--sink", "cat ids", *COMMAND), "replaces --output"),
        (("--input", "orders", "--sink", "cat ids", "--in-order", *COMMAND), "only an output topic shows an order"),
        (
            ("--output", "invoices", "--only", "backlog", *COMMAND),
            "does not apply, because the application has no input",
        ),
    ],
)
def test_a_mistake_is_named_before_anything_starts(words, message, capsys, tmp_path):
    assert main(["drill", "-o", str(tmp_path / "runs"), *words]) == 2
    error = capsys.readouterr().err
    assert message in error
    assert "drills.toml" not in error
    assert not list(tmp_path.iterdir())


def test_saving_overwrites_nothing(save):
    Path("billing.toml").write_text("mine")
    assert main(["drill", "--save", "billing.toml", *PIPELINE, *COMMAND]) == 2
    assert Path("billing.toml").read_text() == "mine"


def test_a_saved_campaign_names_the_variable_of_a_secret(save, monkeypatch, capsys):
    assert main(["drill", "--save", "billing.toml", *PIPELINE, "--env", "DB_PASSWORD=open-sesame", *COMMAND]) == 0
    variable = capsys.readouterr().out.split()[-1]
    assert "open-sesame" not in Path("billing.toml").read_text()
    with pytest.raises(UsageError, match=variable):
        RunSpec.from_file("billing.toml")
    monkeypatch.setenv(variable, "open-sesame")
    assert RunSpec.from_file("billing.toml::baseline").drill.name == "baseline"


def test_a_campaign_with_drills_has_no_faults_and_is_no_run(save):
    spec = save(*PIPELINE)
    with pytest.raises(UsageError, match="toml::baseline"):
        spec.check()
    assert main(["campaign", "plan", "billing.toml"]) == 2
    assert main(["campaign", "plan", "billing.toml::eviction"]) == 0
    with pytest.raises(UsageError, match="cannot have `faults`"):
        replace(spec, campaign=f'{spec.campaign}\n[[faults]]\nkind = "evict"\nat_s = 0\n').load_campaign()


def summary(spec, name, *violated, skipped=""):
    invariants = [{"name": invariant, "verdict": "violated", "witness": witness} for invariant, witness in violated]
    faults = [{"id": skipped, "status": "skipped", "why": "skipped: there is no group"}]
    verdict = Outcome.VIOLATED if violated else Outcome.HELD
    return RunSummary(
        spec=spec.for_drills([name])[0], verdict=verdict, details={"invariants": invariants, "faults": faults}
    )


def test_a_drill_whose_own_fault_was_skipped_does_not_count_as_held(save):
    spec = save(*PIPELINE)
    runs = [summary(spec, "eviction", skipped="eviction"), summary(spec, "early-kill", skipped="evict")]
    assert describe.verdict_counts(runs) == {"held": 1, "not applicable": 1}
    assert runs[0].why_not_applied == "there is no group"


@pytest.mark.parametrize(
    ("name", "invariant", "checks", "declaration"),
    [
        ("eviction", "applications-stay-up", None, "declare `respawn`"),
        ("second-copy", "applications-stay-up", None, "declare `singleton`"),
        ("early-kill", "expected-messages-arrive", ["no-duplicates"], "declare `duplicates` as after-crash"),
        ("graceful-restart", "max_records_reprocessed", None, "declare `duplicates` as allowed"),
        ("rejected-writes", "expected-messages-arrive", ["in-order"], "do not declare `in_order`"),
        ("refused-writes", "expected-messages-arrive", ["nothing-lost", "no-duplicates"], "declare `skip`"),
    ],
)
def test_a_failure_names_the_declaration_that_would_accept_it(save, name, invariant, checks, declaration):
    run = summary(save(*PIPELINE), name, (invariant, checks and {"violated": checks}))
    assert declaration in advice_lines(run)[-1]


def test_the_list_explains_each_drill(capsys):
    assert main(["drill", "--list"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) == 3 * 18
    assert "tombstone (only with --also tombstone)" in lines
