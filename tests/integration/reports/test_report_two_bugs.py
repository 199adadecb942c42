"""A selector gets two bugs on successive nights. Then an edit of its campaign file fixes one, and one hides the other."""

import json
import re

import pytest

from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.report import write_report
from tests.tools.git import git
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.exhaustive

SELECTOR = """
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

class Cost(RankingSelector):
    name = "cost"

    def __init__(self, cost):
        self.cost = cost

    def rank(self, partition, broker):
        return self.cost[broker]

    def kcontroller_check(self, partition, reason, choice):
        assert len(partition.candidates) < 2 or choice.leader != 1, "the spare broker leads"

@hookimpl
def kcontroller_leader_selectors():
    return [Cost]
"""
CAMPAIGN = """
campaign = { name = "night", duration_s = 3, seeds = "1,6" }
cluster = { nodes = 4, kafka_compat = [COMPAT], selectors.offline = { name = "cost", cost = { COSTS } } }
faults = [{ kind = "session_expiry", mode = "server", target = "node:0", at_s = 1 }]

[vary.racks]
spare = { topics = [{ name = "orders", replicas = [[0, 1, 2]] }] }
last = { topics = [{ name = "orders", replicas = [[0, 2, 3]] }] }
"""
COSTS = {
    "good": "0 = 1, 1 = 9, 2 = 1, 3 = 1",
    "one": "0 = 1, 1 = 0, 2 = 1, 3 = 1",
    "two": "0 = 1, 1 = 0, 2 = 1",
    "fixed": "0 = 1, 1 = 0, 2 = 1, 3 = 2",
    "hidden": "0 = 1, 2 = 1, 3 = 2",
}
OWN_RULE = "selector-results-valid: the plugin cost broke its own rule"
KEY_ERROR = "selector-results-valid: the plugin cost raised KeyError in rank"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = tmp_path_factory.mktemp("two-bugs")
    (project / "cost.py").write_text(SELECTOR)
    git("-C", project, "init", "-b", "main")
    for night, costs in COSTS.items():
        compat = '"KAFKA-9478"' if night == "two" else ""  # this edit starts no new history either
        (project / "night.toml").write_text(CAMPAIGN.replace("COSTS", costs).replace("COMPAT", compat))
        git("-C", project, "add", "cost.py", "night.toml")
        git("-C", project, "commit", "-m", night)
        git("-C", project, "tag", f"night-{night}")
        options = ["--backend", "sim", "--plugin", "cost", "--out", night]
        done = run_kcontroller("campaign", "run", "night.toml", *options, cwd=project)
        assert done.returncode == (night != "good"), done.stderr
    return project


def report_until(spark, project, night):
    nights = list(COSTS)[: list(COSTS).index(night) + 1]
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(project)
        return write_report(
            spark, find_sources(spark, [project / name for name in nights]), project / f"report-{night}"
        )


def commits(project, *nights):
    return "..".join(git("-C", project, "rev-parse", f"night-{night}")[:10] for night in nights)


def test_each_bug_has_its_range_and_command_but_summary_json_keeps_one_failure(spark, project):
    report = report_until(spark, project, "two")

    old, new = sorted(report.overview.failures, key=lambda failure: failure.title)
    assert (old.title, new.title) == (OWN_RULE, KEY_ERROR)
    assert (old.state, new.state) == ("still failing", "new")
    assert str(old.history[0]).startswith(f"Broke in: {commits(project, 'good', 'one')}")
    assert str(new.history[0]).startswith(f"Broke in: {commits(project, 'one', 'two')}")
    assert old.command != new.command
    assert "{" not in new.command + new.frequency
    headings = re.findall(r"<(?:h3|summary).*?</(?:h3|summary)>", report.page.read_text(), re.DOTALL)
    assert "offline=cost (" in "".join(headings)
    assert "offline={" not in "".join(headings)
    assert "branch main" in report.overview.header
    document = json.loads(report.page.with_name("summary.json").read_text())
    assert [failure["runs"] for failure in document["failures"]] == [2, 1]


def test_a_fixed_bug_keeps_its_title_and_names_its_branch(spark, project):
    overview = report_until(spark, project, "fixed").overview

    (news,) = overview.status.news
    assert (news.state, news.title) == ("fixed", KEY_ERROR)
    assert str(news.fields[-1]) == "Branch: main"
    assert str(news.fields[0]).startswith(f"Fixed in: {commits(project, 'two', 'fixed')}")
    assert [failure.title for failure in overview.failures if not failure.past] == [OWN_RULE]


def test_a_hidden_bug_is_not_called_fixed(spark, project):
    overview = report_until(spark, project, "hidden").overview

    states = [(failure.title, failure.state) for failure in overview.failures]
    assert states == [(KEY_ERROR, "back again"), (OWN_RULE, "fixed or hidden")]
    assert "the runs cannot tell if it is fixed" in overview.failures[1].history[-1].text
    assert not overview.status.news
