"""The first screen of several campaigns, in the terminal, in Markdown and on the page."""

import gzip
import html
import json
import re

import pytest

from kcontroller_chaos.history.upgrade import SCHEMA
from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.output.overview import overview_text
from kcontroller_reports.report import write_report

pytestmark = pytest.mark.slow

OUTAGE = "max_longest_outage_s"
GATE = {OUTAGE: 10, "max_records_lost": 0}
HOSTILE = "<img src=x>|[a](b)"


def run(campaign, seed, outage_s=None, lost=None, *, limits=None, file=None, text="", **info):
    """Returns a line of a shard summary. The run misses a limit if its figure exceeds it."""
    limits = limits or {}
    file = file or f"{campaign}.toml"
    name = f"seed-{seed}"
    info = {"schema": SCHEMA, "run": name, "seed": seed, "backend": "sim", "assignment": "striped"} | info
    info |= {"campaign": {"name": campaign, "file": file, "sha256": text or file}, "thresholds": limits}
    info |= {"started": f"2026-01-02T03:{seed:02}:00.000Z", "ended": f"2026-01-02T03:{seed:02}:10.000Z"}
    figures = {"longest_outage_s": outage_s, "records_lost": lost, "recovery_ms": 12}
    invariants = []
    for limit, bound in limits.items():
        value = figures[limit.removeprefix("max_")]
        verdict = "never exercised" if value is None else "violated" if value > bound else "held"
        invariants.append({"name": limit, "verdict": verdict})
    overall = "violated" if any(entry["verdict"] == "violated" for entry in invariants) else "held"
    verdicts = {"schema": SCHEMA, "overall": overall, "ended": True, "figures": figures, "invariants": invariants}
    verdicts["faults"] = [{"id": "f", "kind": "pause", "applied_us": 1}]
    if outage_s is not None:
        longest = {"fault": "f", "outage_us": round(outage_s * 1e6), "partition": "orders-0"}
        verdicts["outages"] = {"longest": [longest]}
    if lost is not None:
        verdicts["records"] = {"acknowledged": 100, "lost": lost, "lost_by_cause": {"unclean-election": lost}}
    return {"format": 1, "directory": f"{campaign}/{name}", "run": info, "verdicts": verdicts}


EXPLORE = {"file": "builtin:explore", "plan": {"batch": "one command"}}
RUNS = [
    run("gate", 1, 5.3, 0, limits=GATE, text="gate"),
    run("gate", 2, 4, 0, limits=GATE, text="gate", file="/other/job/gate.toml", assignment="rack-aware"),
    run("scratch", 1, 12.9, 3, limits={"max_records_lost": 5, "max_recovery_ms": 500}),
    run("scratch", 2, 1, 4, limits={"max_records_lost": 5, "max_recovery_ms": 500}),
    run("quiet", 1, limits={OUTAGE: 10}),
    run("partly", 1, 0, 0),
    run("partly", 2),
    run("twin", 1, 10.04, 0, limits=GATE, file="a/twin.toml"),
    run("twin", 2, 2, 0, limits=GATE, file="b/twin.toml"),
    run("tuned", 1, 1, 0, selectors={"offline": "first"}),
    run("tuned", 2, 2, 0, selectors={"offline": "second"}),
    run("explore", 1, 3, 0),
    run("explore", 2, 77.7, 57, **EXPLORE),
    run("explore", 3, selectors={"offline": "longest-log"}, **EXPLORE),
    run(HOSTILE, 1, 1, 1),
]


@pytest.fixture(scope="module")
def report(spark, tmp_path_factory):
    root = tmp_path_factory.mktemp("campaigns")
    lines = "".join(f"{json.dumps(line)}\n" for line in RUNS)
    (root / "a.runs.jsonl.gz").write_bytes(gzip.compress(lines.encode()))
    return write_report(spark, find_sources(spark, [root]), root / "out")


@pytest.fixture(scope="module")
def screens(report):
    """The words of each format, from the table of campaigns to the first fold."""
    markdown = report.page.with_suffix(".md").read_text().partition("## Details")[0]
    page = report.page.read_text().partition('<div class="campaigns">')[2].partition("<details")[0]
    texts = re.sub(r"(?<!\\)\|", "", markdown).replace("\\", ""), html.unescape(re.sub("<[^>]*>", " ", page))
    return [" ".join(text.split()) for text in (*texts, overview_text(report.overview, width=300))]


def test_each_campaign_and_chosen_setup_has_a_row_and_those_that_fail_or_warn_come_first(report):
    grid = report.overview.campaigns.table.grid(100)
    assert [" | ".join(cell.text for cell in row).rstrip(" |") for row in grid.rows] == [
        "twin (a/twin.toml) |  | 1 of 1 run violated | 10.04 s | ✗ ≤ 10 s: missed in 1 of 1 run | 0 of 100 | ✓ ≤ 0",
        f"{HOSTILE} |  | 1 of 1 run held | 1.0 s |  | 1 of 100",
        "quiet |  | 1 of 1 run held | not measured | ? ≤ 10 s: never exercised in 1 of 1 run | not measured",
        "scratch |  | 2 of 2 runs held | 12.9 s |  | 7 of 200 | ✓ ≤ 5 per run, worst 4"
        " | ✓ max_recovery_ms ≤ 500 ms, worst 12 ms",
        "explore |  | 1 of 1 run held | 3.0 s |  | 0 of 100",
        "gate |  | 2 of 2 runs held | 5.3 s | ✓ ≤ 10 s | 0 of 200 | ✓ ≤ 0",
        "partly |  | 2 of 2 runs held | none (1 of 2 runs measured) |  | 0 (1 of 2 runs measured)",
        "tuned | sim · selectors offline=first | 1 of 1 run held | 1.0 s |  | 0 of 100",
        "tuned | sim · selectors offline=second | 1 of 1 run held | 2.0 s |  | 0 of 100",
        "twin (b/twin.toml) |  | 1 of 1 run held | 2.0 s | ✓ ≤ 10 s | 0 of 100 | ✓ ≤ 0",
        "builtin:explore |  | 2 of 2 runs held",
    ]


def test_every_format_has_the_table_and_no_figure_of_a_builtin_campaign(screens):
    for text in screens:
        assert "gate 2 of 2 runs held 5.3 s ✓ ≤ 10 s 0 of 200 ✓ ≤ 0" in text
        assert "builtin:explore 2 of 2 runs held" in text
        assert "77.7" not in text
        assert " 57 " not in text
    for text in screens[:2]:  # the terminal omits the met limits of a row that warns
        assert "✓ max_recovery_ms ≤ 500 ms, worst 12 ms" in text


def test_a_note_names_only_the_campaigns_that_it_is_about(screens):
    for text in screens[:2]:
        assert "Records with campaign scratch: 200 acknowledged, 7 lost. The loss is allowed" in text
        assert "Outages were not measured in 2 of 3 runs of campaigns partly, quiet." in text


def test_the_folds_have_the_figures_of_a_builtin_campaign(report):
    markdown = report.page.with_suffix(".md").read_text().partition("Figures of builtin:explore")[2]
    page = report.page.read_text().partition('<h3 class="trend">builtin:explore')[2]
    for text in (markdown, page):
        assert "stopped for 77.7 s during pause" in text
        assert "57 lost" in text


def test_no_fold_shows_a_sum_of_losses_in_its_title(report):
    for file in (report.page, report.page.with_suffix(".md")):
        titles = re.findall("<summary>(.*?)</summary>", file.read_text())
        assert any("sums over all campaigns" in title for title in titles)
        assert not any(re.search(r"\d lost", title) for title in titles)


def test_a_failure_counts_only_the_runs_of_its_campaign(report):
    (failure,) = report.overview.failures
    assert failure.frequency == "in 1 of 1 run of twin (a/twin.toml) with sim"


def test_a_campaigns_name_stays_text(report, screens):
    assert "<img src=x" not in report.page.read_text()
    assert not re.search(r"(?<!\\)<img", report.page.with_suffix(".md").read_text())
    for text in screens:
        assert f"{HOSTILE} 1 of 1 run held" in text


def test_summary_json_keeps_its_rows_by_setup(report):
    document = json.loads(report.page.with_name("summary.json").read_text())
    lost = {row["setup"]: row["lost"] for row in document["records"]}
    assert lost["sim · assignment striped"] == 65
