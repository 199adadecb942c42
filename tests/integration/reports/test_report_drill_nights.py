"""Two nights of drills and campaigns on Kafka 4, from recorded runs, through a store and into a browser."""

import json
import re
import sys
from importlib.resources import files
from xml.etree import ElementTree

import jsonschema
import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.output.overview import overview_text
from kcontroller_reports.output.page import MAX_BYTES
from kcontroller_reports.report import write_report
from tests.tools.recorded_runs import unpack

pytestmark = pytest.mark.jvm

GOOD = "a" * 40
BAD = "b" * 40
JOB = "https://ci.example/jobs/2?a=1&b=2"
COMMIT = f"https://git.example/shop/commit/{BAD}"
LAPSED = {"invariant": "max_records_lost", "faults": [], "reason": "ticket 7", "until": "2026-03-01"}
LARGE_SECTIONS = """
from pytest_kcontroller.hookspecs import ReportSection, hookimpl

@hookimpl
def kcontroller_report_sections(tables):
    rows = [{f"column {n}": '"' * 200 for n in range(20)}] * 100
    return [ReportSection(f"Large {n}", table=rows) for n in range(4)]
"""


def change_json(file, change):
    document = json.loads(file.read_text())
    change(document)
    file.write_text(json.dumps(document))


def add_run(night, recording, name, *, drill=None, **facts):
    """Evaluates a recorded run as one of this night."""
    directory = unpack(f"applications/{recording}", night / name / f"{night.name}-seed-1")
    is_first = night.name == "2026-03-01"
    campaign = {"name": name, "file": f"{name}.toml", "sha256": "0"} | ({"drill": drill} if drill else {})
    facts |= {"campaign": campaign, "run": directory.name, "plan": None, "committed": f"{night.name}T00:00:00Z"}
    facts |= {"started": f"{night.name}T01:00:00.000Z", "ended": f"{night.name}T01:01:00.000Z"}
    facts |= (
        {"commit": GOOD} if is_first else {"commit": BAD, "ancestors": GOOD[:12], "commit_url": COMMIT, "job_url": JOB}
    )
    change_json(directory / "run.json", lambda run: run.update(facts))
    evaluate_run(directory)
    return directory


def as_held(verdicts):
    verdicts.update(overall="held", unexpected="held")
    for entry in (*verdicts["invariants"], *verdicts["parts"].values()):
        entry["verdict"] = entry["verdict"].replace("violated", "held")


@pytest.fixture(scope="module")
def report(spark, tmp_path_factory):
    root = tmp_path_factory.mktemp("nights")
    first, second = root / "2026-03-01", root / "2026-03-02"
    change_json(add_run(first, "hang-at-cut", "shop-cut", drill="cut") / "verdicts.json", as_held)
    add_run(second, "hang-at-cut", "shop-cut", drill="cut")
    idle = add_run(second, "kill-skips", "shop-drawn-6", drill="drawn-6")  # the run skipped this fault
    change_json(idle / "verdicts.json", as_held)
    add_run(second, "kill-skips", "shop-kills", drill="kills")
    add_run(second, "kill-skips", "skips")
    add_run(second, "kraft-wiped-replica", "lossy", expected=[LAPSED])
    (root / "large_sections.py").write_text(LARGE_SECTIONS)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(root)
        sources = find_sources(spark, [first, second])
        written = write_report(spark, sources, root / "report", store=root / "store", plugins=["large_sections"])
    del sys.modules["large_sections"]
    return written


@pytest.fixture(scope="module")
def page(report, browser):
    opened = browser.new_page(viewport={"width": 390, "height": 800})
    opened.goto(report.page.as_uri())
    return opened


def rows_of(table):
    grid = table.grid(100)
    titles = [column.title for column in grid.columns]
    return {row[0].text: dict(zip(titles, (cell.text for cell in row), strict=True)) for row in grid.rows}


def test_drills_are_one_table_with_their_figures_and_the_first_bad_commit(report):
    drills = rows_of(report.overview.campaigns.drills)
    assert drills["cut"] == {
        "drill": "cut",
        "verdict": "violated",
        "time to recover": "did not recover",
        "greatest lag": "28",
        "lost": "",
        "repeated": "0",
        "fails since": f"commit {BAD[:10]}",
    }
    assert set(drills["drawn-6"].values()) == {"drawn-6", "not applicable", ""}
    assert drills["kills"]["lost"] == "2"
    assert rows_of(report.overview.campaigns.table).keys() == {"lossy", "skips"}
    for text in (overview_text(report.overview), report.page.with_name("report.md").read_text()):
        assert re.search(r"cut\W+violated\W+did not recover", text)


def test_the_banner_does_not_count_a_drill_that_did_not_apply_as_held(report, page):
    assert page.locator(".verdict .skipped").inner_text() == "1 not applicable"
    assert page.locator(".verdict .held").count() == 0
    assert [text for _, text in report.overview.verdicts] == ["4 of 6 runs violated", "1 held", "1 not applicable"]


def test_a_drill_that_did_not_apply_is_skipped_in_junit(report):
    root = ElementTree.parse(report.page.with_name("junit.xml"))
    assert [case.get("classname") for case in root.iterfind(".//testcase[skipped]")] == ["shop-drawn-6"]


def test_lost_and_skipped_records_are_in_the_table_of_campaigns(report):
    campaigns = rows_of(report.overview.campaigns.table)
    assert campaigns["skips"]["lost records"] == "2 skipped"
    assert re.fullmatch(r"[1-9]\d* of \d+", campaigns["lossy"]["lost records"])


def test_a_faults_row_has_its_requests_and_the_time_to_recover(report):
    by_title = {details.title: rows_of(details.impact.worst) for details in report.overview.campaigns.details}
    assert (
        by_title["shop-cut"]["request_error"]["errors"]
        == "2 OffsetCommit requests rejected (COORDINATOR_LOAD_IN_PROGRESS)"
    )
    kill = by_title["skips"]["kill"]
    assert kill["errors"] == "none"
    assert re.fullmatch(r"[\d.]+ s", kill["time to recover"]) and "before" in kill["slowest write"]


def test_the_figures_are_columns_of_the_tables(report, spark):
    tables = report.page.with_name("tables")
    runs = spark.read.parquet(str(tables / "runs.parquet")).where("drill = 'cut'")
    assert [row.consumer_lag for row in runs.collect()] == [28, 28]
    faults = spark.read.parquet(str(tables / "faults.parquet")).where("request IS NOT NULL").collect()
    assert {(row.request, row.request_error, row.requests_hit) for row in faults} == {
        ("OffsetCommit", "COORDINATOR_LOAD_IN_PROGRESS", 2)
    }
    assert all(row.consumer_recovery_s is not None for row in faults)


def test_summary_json_has_the_drills_and_the_trends_of_their_figures(report):
    summary = json.loads(report.page.with_name("summary.json").read_text())
    jsonschema.validate(summary, json.loads((files("kcontroller_reports") / "summary.schema.json").read_text()))
    assert sorted((drill["drill"], *drill["runs"]) for drill in summary["drills"]) == [
        ("cut", "held"),
        ("cut", "violated"),
        ("drawn-6", "held"),
        ("kills", "violated"),
    ]
    (trend,) = summary["history"]["trends"]
    assert [point["consumer_lag"]["median"] for point in trend["points"]] == [28, 28]
    assert all(point["longest_outage_s"]["median"] > 1 for point in trend["points"])


def test_a_failure_links_to_its_job_and_its_commit(page):
    links = {link.get_attribute("href") for link in page.locator(".failure a").all()}
    assert {JOB, COMMIT} <= links


def test_an_expired_known_failure_is_open_and_red(page):
    entry = page.locator(".failure", has_text="max_records_lost")
    assert "its date has passed (max_records_lost: ticket 7, until 2026-03-01)" in entry.inner_text()
    assert entry.locator("h3").get_attribute("class") == "violated"


def test_a_page_that_is_shortened_keeps_its_first_screen(report, page):
    assert report.page.stat().st_size < MAX_BYTES
    assert page.get_by_text("To keep this page under 5 MB").is_visible()
    assert page.locator(".campaigns").count() == 2 and page.locator(".failure").count() == report.overview.open_count


def test_on_a_phone_no_command_wraps_and_nothing_is_wider_than_the_screen(page):
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    heights = [command.bounding_box()["height"] for command in page.locator(".failure .command").all()]
    assert heights and max(heights) < 40


def test_in_print_nothing_follows_the_last_line(page):
    page.emulate_media(media="print")
    below = page.evaluate(
        "document.body.getBoundingClientRect().bottom"
        " - document.querySelector('.folds > :last-child').getBoundingClientRect().bottom"
    )
    page.emulate_media(media="screen")
    assert below == 0
