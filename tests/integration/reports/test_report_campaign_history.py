"""Several campaigns begin to miss the same limit on different nights, and two of them are renamed."""

import json

import pytest

from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.report import write_report
from tests.docs.pages import ROOT
from tests.tools.git import git
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.exhaustive

GATE = """
campaign = {{ name = "{name}", duration_s = 5 }}
cluster = {{ session_timeout_ms = 1000, selectors.all = {{ name = "demote", brokers = [0] }} }}
topics = [{{ name = "orders", replicas = [[1, 0, 2]] }}]
workload = [{{ kind = "produce", acks = {acks}, rate = 4, ready_s = 30 }}]
faults = [{{ kind = "partition", mode = "all", target = "leader-of:orders-0", at_s = 0, duration_s = 3 }}]
"""
ACCEPTED = 'expected = [{ invariant = "max_records_lost", reason = "accepted", until = 2999-01-01 }]\n'
MISSPELT_CHECK = "the leader selector demote has `kcontroler_check`; did you mean `kcontroller_check`?"
SELECTOR = (ROOT / "docs/examples/demote/demote.py").read_text()


def holds(name):
    return GATE.format(name=name, acks=-1)


def loses(name):
    return GATE.format(name=name, acks=1)


NIGHTS = {
    "first": {"clicks.toml": holds("clicks"), "ledger.toml": holds("ledger"), "payments.toml": holds("payments")},
    "second": {"clicks.toml": loses("clicks") + ACCEPTED, "payments.toml": loses("payments")},
    "third": {"ledger.toml": loses("journal"), "payments.toml": holds("checkout")},
}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = tmp_path_factory.mktemp("campaign-history")
    git("-C", project, "init", "-b", "main")
    (project / "demote.py").write_text(SELECTOR)
    for night, edits in NIGHTS.items():
        for file, text in edits.items():
            (project / file).write_text(text)
        git("-C", project, "add", "demote.py", "*.toml", ":!*/*")
        git("-C", project, "commit", "-m", night)
        git("-C", project, "tag", f"night-{night}")
        options = ("--backend", "sim", "--plugin", "demote", "--seeds", "1", "--out", night)
        ran = run_kcontroller("campaign", "run", *NIGHTS["first"], *options, cwd=project)
        assert ran.returncode == (night != "first"), ran.stdout + ran.stderr
    for file in project.glob("third/*/*/verdicts.json"):  # as 1.3.0 wrote it, which ran such a plugin
        file.write_text(json.dumps(json.loads(file.read_text()) | {"notes": [MISSPELT_CHECK]}))
    return project


@pytest.fixture(scope="module")
def reports(spark, project):
    nights = {"second": ["first", "second"], "third": ["third"]}
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(project)
        return {
            name: write_report(
                spark,
                find_sources(spark, [project / one for one in runs]),
                project / f"report-{name}",
                store=project / "store",
            )
            for name, runs in nights.items()
        }


def commits(project, good, bad):
    return "..".join(git("-C", project, "rev-parse", f"night-{name}")[:10] for name in (good, bad))


def fields_of(entry):
    return {field.label: field.text for field in entry.fields}


def test_campaigns_that_first_fail_together_share_an_entry_with_an_unexpected_example(reports):
    (entry,) = reports["second"].overview.failures
    (failure,) = json.loads(reports["second"].page.with_name("summary.json").read_text())["failures"]

    assert (entry.state, entry.failure.runs, entry.failure.known) == ("new", 2, 1)
    assert " payments.toml " in entry.command
    assert (failure["runs"], failure["example"]["campaign"]) == (2, "payments")


def test_a_new_loss_has_its_own_range_and_command_even_after_a_rename(project, reports):
    overview = reports["third"].overview

    new, accepted = overview.failures

    assert (new.state, accepted.state) == ("new", "still failing")
    assert fields_of(new)["Broke in"].startswith(commits(project, "second", "third"))
    assert fields_of(accepted)["Broke in"].startswith(commits(project, "first", "second"))
    assert " ledger.toml " in new.command
    assert fields_of(accepted)["Known"] == "accepted, until 2999-01-01"
    assert "Known" not in fields_of(new)
    assert overview.status.failures == "2 open failures, 1 of them new."


def test_a_renamed_campaign_shows_its_fix_while_others_still_fail(project, reports):
    (news,) = reports["third"].overview.status.news

    assert (news.state, fields_of(news)["Campaign"]) == ("fixed", "checkout")
    assert fields_of(news)["Fixed in"].startswith(commits(project, "second", "third"))


def test_summary_json_has_the_history_of_each_campaign(reports):
    document = json.loads(reports["third"].page.with_name("summary.json").read_text())

    assert [(one["cause"], one["runs"], one["new"]) for one in document["failures"]] == [("max_records_lost", 2, True)]
    origins = [one["origin"] for one in document["history"]["by_site"]["open"]]
    assert [(one["campaign"], one["state"]) for one in origins] == [("clicks", "still failing"), ("journal", "new")]


def test_the_row_that_fails_the_job_comes_first(reports):
    rows = reports["third"].overview.campaigns.table.rows

    assert [row.title for row in rows] == ["journal", "clicks", "checkout"]
    assert rows[1].loss_limit.text.startswith("at most 0: missed as expected")


def test_a_stored_note_on_a_misspelt_check_stands_in_the_banner(reports):
    assert reports["second"].overview.status.untested == ""
    assert reports["third"].overview.status.untested == MISSPELT_CHECK
