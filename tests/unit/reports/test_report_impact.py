"""The first screen's outages and lost records, in the terminal, in Markdown and on the page."""

import html
import json
import math
import re
from dataclasses import replace
from importlib.resources import files

import pytest

from kcontroller_reports.aggregates.limits import LimitResult
from kcontroller_reports.aggregates.outages import FaultOutage, OutageCoverage, Outages
from kcontroller_reports.aggregates.programs import Failovers, Service, Writes
from kcontroller_reports.aggregates.records import Records
from kcontroller_reports.aggregates.summary import Recovery
from kcontroller_reports.output.markdown import report_md
from kcontroller_reports.output.overview import build_overview, overview_text
from kcontroller_reports.output.page import page_html
from tests.tools import schemas
from tests.tools.summaries import RUN, json_of, summary

SETUP = RUN.setup
MEASURED = OutageCoverage(SETUP, runs=3, measured=3, resolution_us=500_000)
PAUSE = FaultOutage(SETUP, "pause", applied=3, measured=3, longest_us=7_880_000, partition="orders-0")
UNMEASURED_KILL = FaultOutage(SETUP, "kill", applied=2)
SIMULATED = replace(RUN, setup="sim", backend="sim")


def first_screens(content):
    """Returns the words that each format shows before its first fold."""
    overview = build_overview(content)
    markdown = report_md(content, overview).partition("<details")[0]
    page = page_html(content, overview).partition("<body>")[2].partition("<details")[0]
    texts = (
        overview_text(overview),
        re.sub(r"\|--[-:]|[|\\]", "", markdown),
        html.unescape(re.sub("<[^>]*>", " ", page)),
    )
    return [" ".join(text.split()) for text in texts]


def test_the_fault_that_stopped_writes_precedes_the_longest_election():
    harmless = FaultOutage(SETUP, "partition:zookeeper", applied=3, measured=3, longest_us=0)
    elections = (
        Recovery(SETUP, harmless.fault, 3, 0, 0, None, None, None, 9e3, ()),
        Recovery(SETUP, "pause", 0, 0, 3, None, None, None, None, ()),
    )
    content = summary(outages=Outages((harmless, UNMEASURED_KILL, PAUSE), (MEASURED,)), recovery=elections)

    for text in first_screens(content):
        assert "Longest outage: writes to orders-0 stopped for 7.9 s during pause." in text
        assert re.search(r"pause .*7\.9 s .*no election kill .*not measured .*partition:zookeeper .*none .*9 ms", text)
        assert text.count("not recorded") == 6, "the errors and the latency of each fault"
        assert "excludes the session timeout" in text
        assert "Outages were not measured" not in text
    document = json.loads(json_of(content.runs, content))
    schemas.validate(document, json.loads(files("kcontroller_reports").joinpath("summary.schema.json").read_text()))
    assert [row["longest_us"] for row in document["outages"]] == [0, None, 7_880_000]


@pytest.mark.parametrize(
    ("changes", "row"),
    [
        ({"unfinished": True}, "pause 3 at least 7.9 s"),
        ({"measured": 1, "longest_us": 0}, "pause 3 none (1 of 3 measured)"),
        ({"fault": None, "applied": 0, "measured": 0}, "outside all faults 7.9 s"),
        ({"fault": "<b>*x*"}, "<b>*x* 3 7.9 s"),
    ],
)
def test_a_row_states_what_is_known(changes, row):
    for text in first_screens(summary(outages=Outages((replace(PAUSE, **changes),), (MEASURED,)))):
        assert row in text


@pytest.mark.parametrize("is_apache_kafka", [False, True])
def test_elections_that_cannot_be_timed_do_not_look_stuck(is_apache_kafka):
    election = Recovery(SETUP, "pause", 3, 3, 0, None, None, None, math.inf, ())
    outages = Outages((PAUSE,), (replace(MEASURED, is_apache_kafka=is_apache_kafka),))
    for text in first_screens(summary(outages=outages, recovery=(election,))):
        assert ("no end seen" in text) != is_apache_kafka


def test_folds_all_but_the_worst_rows():
    rows = tuple(replace(PAUSE, fault=f"kind-{n}", longest_us=n * 1_000_000) for n in range(1, 8))
    content = summary(outages=Outages(rows, (MEASURED,)))
    overview = build_overview(content)

    for text in first_screens(content):
        assert re.findall(r"kind-(\d) 3", text) == ["7", "6", "5", "4", "3"]
    for text in (report_md(content, overview), page_html(content, overview)):
        assert "kind-1" in text.partition("<summary>2 more rows")[2]
    assert overview_text(overview).endswith("More in report.html: faults")


def test_says_once_that_outages_were_not_measured():
    coverage = (OutageCoverage(SETUP, runs=1), OutageCoverage("sim", runs=1))
    for text in first_screens(summary((RUN, SIMULATED), outages=Outages((UNMEASURED_KILL,), coverage))):
        assert text.count("not measured") == 1
        assert "Outages were not measured. To measure them, add a produce workload" in text
        assert "fault applied setup kill 2 process" in text


def test_mixed_runs_state_what_each_figure_covers():
    mixed = replace(MEASURED, runs=9, only_total=2, total_max_us=20_000_000)
    mixed = replace(mixed, runs_with_idle_topics=3, idle_topics=("audit",))
    for text in first_screens(summary(outages=Outages((PAUSE,), (mixed,)))):
        assert "Total of a run's outages: 20.0 s in the worst run. 2 of 9 runs recorded only a total." in text
        assert "Outages were not measured in 4 of 9 runs." in text
        assert "Topics or partitions without a producer, in 3 of 9 runs: audit." in text


def test_a_service_has_failovers_and_no_advice_on_producers():
    failovers = tuple(Failovers(SETUP, f"c{n}", "kill", 1, 0, 0, None, None, None, n * 1e6) for n in (4, 2))
    service = Service(failovers, (Writes(SETUP, "c2", 1, 40, 2, 0, None),))
    outages = Outages((UNMEASURED_KILL,), (OutageCoverage(SETUP, runs=2, is_service=True),))

    for text in first_screens(summary(outages=outages, service=service)):
        assert "Writes: 40 acknowledged, 2 lost. fault applied longest failover kill 2 4.00 s" in text
        assert "produce" not in text


@pytest.mark.parametrize(
    ("lost", "causes", "uncounted", "words"),
    [
        (0, {}, 0, "0 lost."),
        (0, {}, 3, "losses unknown."),
        (0, {}, 1, "0 lost in 2 runs, losses unknown in 1."),
        (5, {"unclean-election": 5}, 0, "5 lost. The loss is allowed by Kafka's protocol (unclean-election)."),
        (0, {"unexplained": 2}, 3, "at least 2 lost. The loss is not allowed"),
        (5, {"acks-below-all": 4, "unexplained": 1}, 0, "5 lost. By Kafka's protocol, 1 not allowed and 4 allowed"),
    ],
)
def test_one_line_has_the_records(lost, causes, uncounted, words):
    for text in first_screens(summary(records=(Records(SETUP, 3, 1200, lost, causes, uncounted, None),))):
        assert f"Records: 1,200 acknowledged, {words}" in text


@pytest.mark.parametrize("missed", [0, 1])
def test_an_allowed_loss_can_exceed_a_limit(missed):
    records = Records(SETUP, 1, 9, 5, {"unclean-election": 5}, 0, None)
    limit = LimitResult(SETUP, "smoke", "max_records_lost", 5 - missed, 1, 1 - missed, missed, 0, 0, 0, 5)
    for text in first_screens(summary(records=(records,), limits=(limit,))):
        assert ("max_records_lost was exceeded" in text) == bool(missed)


def test_the_limit_on_outages_has_its_unit():
    limit = LimitResult(SETUP, "smoke", "max_longest_outage_s", 5, 1, 0, 1, 0, 0, 0, 7.9)
    for text in first_screens(summary(limits=(limit,))):
        assert "✗ max_longest_outage_s ≤ 5 s 7.9 s missed in 1 of 1 run" in text


@pytest.mark.parametrize(
    ("request_s", "session_s", "shown", "warns"),
    [
        ((0.5,), (18,), "request timeout 0.5 s, session timeout 18 s.", True),
        ((30,), (6,), "request timeout 30 s, session timeout 6 s.", True),
        ((30, 60), (18,), "request timeout 30 to 60 s, session timeout 18 s.", False),
        ((None,), (18,), "request timeout not known, session timeout 18 s.", False),
        ((None, 2), (None,), "request timeout 2 s or not known, session timeout not known.", True),
    ],
)
def test_an_outage_has_its_timeouts_even_if_there_was_none(request_s, session_s, shown, warns):
    coverage = replace(MEASURED, request_timeouts_s=request_s, session_timeouts_s=session_s)

    for text in first_screens(summary(outages=Outages((replace(PAUSE, longest_us=0),), (coverage,)))):
        assert f"Outages were measured with: {shown}" in text
        assert ("With Kafka's defaults of 30 s and 18 s, clients can wait longer." in text) == warns
        assert ("even until a fault ends" in text) == (request_s == (30, 60))
