"""The page shows what a user's application did. The runs are recorded ones, on Kafka 4."""

import html
import json
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from kcontroller_chaos.analysis.clients.applications.skips import Trail
from kcontroller_chaos.analysis.clients.records.outages import outage_text
from kcontroller_chaos.evaluation import application_timeline
from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.search.describe import _outage_items
from kcontroller_reports.aggregates.outages import FaultOutage, OutageCoverage, Outages
from kcontroller_reports.aggregates.summary import FaultKind
from kcontroller_reports.output.applications.names import short_name, with_names
from kcontroller_reports.output.impact import outage_length
from kcontroller_reports.output.overview import build_overview
from kcontroller_reports.output.page import page_html
from kcontroller_reports.output.run_tables import span_tables
from kcontroller_reports.output.timelines import Application, read_timeline
from pytest_kcontroller.cluster.nodes.program.output import tail
from pytest_kcontroller.cluster.program.masked_values import mask_secrets_of
from pytest_kcontroller.masking import forget_secrets
from tests.tools.recorded_runs import unpack
from tests.tools.summaries import FAILURE, RUN, summary

pytestmark = pytest.mark.slow

INVARIANT = "consumers-process-records"
KRAFT = Outages(coverage=(OutageCoverage(RUN.setup, 1, is_apache_kafka=True, is_kraft=True),))


def page_of(content):
    return page_html(content, build_overview(content)).partition("<body>")[2]


def text_of(markup):
    return " ".join(html.unescape(re.sub(r"<[^>]+>", " ", markup)).split())


def card_of(page):
    return page.partition('class="card"')[2].partition('class="folds"')[0]


def reported(name, directory):
    verdicts = evaluate_run(unpack(f"applications/{name}", directory))
    (entry,) = (entry for entry in verdicts["invariants"] if entry["name"] == INVARIANT)
    found = {"seen": entry["seen"], "witness": json.dumps(entry["witness"]), "began_us": entry["began_us"]}
    failure = replace(
        FAILURE, cause=INVARIANT, directory=str(directory), faults=("kill (workload:command-0)",), **found
    )
    run = replace(RUN, verdict="violated", directory=str(directory), zookeeper=None)
    cut = FaultKind(RUN.setup, "partition:client", 1, 0, 1, 1, 1, None, None, None, None)
    page = page_of(summary((run,), (failure,), outages=KRAFT, fault_kinds=(cut,)))
    timeline = read_timeline(directory)
    return SimpleNamespace(run=run, verdicts=verdicts, entry=entry, timeline=timeline, page=page, card=card_of(page))


@pytest.fixture(scope="module")
def hang(tmp_path_factory):
    return reported("hang-at-cut", tmp_path_factory.mktemp("hang"))


@pytest.fixture(scope="module")
def skip(tmp_path_factory):
    return reported("kill-skips", tmp_path_factory.mktemp("skip"))


def test_a_hang_is_dated_and_has_only_the_fault_before_it(hang):
    cut = next(fault for fault in hang.timeline.faults if fault.id == "cut")
    (window,) = hang.timeline.windows
    assert window.cause.faults == ("cut",)
    assert cut.from_us - 1_000_000 < window.cause.progress_us < cut.to_us
    assert re.search(r"fault before it cut, network partition:client \(node 0\), [\d.]+ s to", text_of(hang.card))
    assert re.search(r"last progress at [\d.]+ s, [\d.]+ s before the failure", text_of(hang.card))


def test_the_plot_has_the_copy_its_assignment_and_its_lag(hang):
    drawn = re.findall(r">([^<]+)</text>", hang.card)
    lag = hang.verdicts["figures"]["consumer_lag"]
    assert {"{python} hanging.py {bootstrap}", "copy 0", "orders 0", f"{lag} messages", "last progress"} <= set(drawn)


def test_the_log_is_text_with_its_path_and_without_the_password(hang):
    assert "&lt;b&gt;lost&lt;/b&gt; the broker; waiting for a lock, as *************" in hang.card
    assert f"The end of {hang.run.directory}/logs/command-0-0.log (stderr of copy 0" in text_of(hang.card)


def test_the_timeline_of_a_failed_run_has_its_log_too(hang):
    assert "waiting for a lock" in hang.page.partition('id="timelines"')[2]


def test_an_empty_log_is_named(skip):
    assert re.search(r"logs/command-0-0-restart-1.log \(stderr of copy 0, [^)]+\) is empty", text_of(skip.card))


def test_an_unknown_verdict_shows_the_whole_run_and_the_log(hang):
    reason = "invariants: consumers-process-records gave no verdict: the consumer was still working; " * 4
    failure = replace(FAILURE, verdict="unknown", cause=reason, directory=hang.run.directory)
    page = page_of(summary((replace(hang.run, verdict="unknown"),), (failure,)))
    assert "The whole run" in card_of(page) and "waiting for a lock" in card_of(page)
    headings = {text_of(heading) for heading in re.findall(r"<h3.*?</h3>", page)}
    assert headings == {"1. unknown: invariants: consumers-process-records gave no verdict"}


def test_a_long_reason_is_a_field_and_not_the_heading():
    failure = replace(FAILURE, verdict="environment", cause="operations: " + "a long story " * 20)
    (lines,) = build_overview(summary((replace(RUN, verdict="environment"),), (failure,))).failures
    assert len(lines.heading) <= 80
    assert [field.text for field in lines.reason] == [failure.cause]


def test_the_evidence_of_a_skip_has_the_kill_and_the_records(skip):
    text = text_of(skip.card)
    first_kill = next(fault for fault in skip.timeline.faults if fault.status == "healed")
    assert f"fault before it {first_kill.id}, kill ({{python}} shipping.py {{bootstrap}})" in text
    assert f"messages {skip.verdicts['figures']['records_skipped']} skipped" in text
    witness = skip.entry["witness"]
    assert f"{witness['value']} skipped orders-0, offset {witness['offset']} passed between" in text
    assert "more)" not in skip.entry["seen"]


def test_the_page_calls_the_application_by_its_command(skip):
    _, _, below_finding = skip.card.partition("<dt>began</dt>")
    timelines = skip.page.partition('id="timelines"')[2]
    assert "kill (<code>{python} shipping.py {bootstrap}</code>)" in below_finding
    assert "workload:command-0" not in below_finding + timelines
    assert "the consumer command-0 (`{python} shipping.py {bootstrap}`)" in skip.entry["seen"]


def test_each_process_has_its_start_and_its_end(skip):
    (application,) = skip.timeline.applications
    assert [process.status for process in application.processes] == [-9, -9, -15]
    for assignment in application.assignments:
        assert any(one.from_us < assignment.from_us <= assignment.to_us <= one.to_us for one in application.processes)


def test_a_fault_on_the_application_has_its_figures(skip):
    applied = [fault["id"] for fault in skip.verdicts["faults"] if fault["applied_us"] is not None]
    assert [effect["fault"] for effect in skip.verdicts["client_effects"]] == applied
    assert all(effect["slowest_us"] for effect in skip.verdicts["client_effects"])


def test_a_fault_on_requests_counts_them(hang):
    effect, _ = hang.verdicts["client_effects"]
    hits = {"kind": "rejected", "error": "COORDINATOR_LOAD_IN_PROGRESS", "count": 2, "request": "OffsetCommit"}
    assert effect["errors"] == [hits]


def test_a_page_of_kafka_4_has_only_what_applies(hang):
    assert "ZooKeeper" not in hang.page and "/controller" not in hang.page and "zombie" not in hang.page
    definitions = hang.page.partition('id="fault-partition"')[2].partition("</dl>")[0]
    assert re.findall(r"<dt[^>]*>(.*?)</dt>", definitions) == ["client"]


def test_client_writes_begin_with_the_first_write(hang):
    (writes,) = (table for table in span_tables(hang.timeline) if table.title == "Client writes")
    assert not hang.timeline.clients[0].ok and writes.rows[0].ok


def test_the_slowest_write_is_marked_with_its_latency(hang):
    assert re.search(r">slowest write, [\d.]+ m?s</text>", hang.page)


def test_the_legend_has_the_colour_of_the_plotted_fault(hang):
    (colour,) = set(re.findall(r"fill: (var\(--kind-\d\))", hang.card))
    assert re.search(rf'class="key-fault" style="background: [^"]*{re.escape(colour)}"', hang.card)


def test_the_line_of_a_failure_passes_under_the_labels(skip):
    plot = skip.card.partition("</svg>")[0]
    assert plot.rindex("stroke: var(--violated)") < plot.index(">orders 0</text>")


@pytest.mark.parametrize("length_us", [40_000, 750_000, 7_940_000])
def test_an_outage_has_one_length_in_the_terminal_and_on_the_page(length_us):
    (line,) = _outage_items([{"outage_us": length_us, "unfinished": False}])
    on_page = outage_length(FaultOutage("", "kill", 1, longest_us=length_us))
    assert line == f"longest outage {on_page}" == f"longest outage {outage_text(length_us)}"


def test_a_killed_run_has_its_directory_and_its_command(tmp_path):
    killed = replace(RUN, verdict="unknown", unfinished=True, directory=str(tmp_path))
    timelines = text_of(page_of(summary((killed,))).partition('id="timelines"')[2].partition('id="runs"')[0])
    assert "with 1 of 1 run that did not hold" in timelines
    assert f"did not finish smoke, seed 1 {tmp_path}" in timelines and f"kcontroller replay {tmp_path}" in timelines


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("/usr/bin/java -jar target/billing.jar", "java -jar billing.jar"),
        ("{python} app.py --config=/etc/app/app.ini", "{python} app.py --config=app.ini"),
    ],
)
def test_a_name_has_no_directories(command, name):
    application = Application("command-1", command, (), (), (), None, (), {})
    assert short_name(application) == name
    text = "workload:command-1/2, but not workload:command-10"
    assert with_names(text, [application]) == f"copy 2 of `{name}`, but not workload:command-10"


def test_a_member_belongs_to_the_only_process_that_has_none(tmp_path):
    history = read_history(unpack("applications/kill-skips", tmp_path) / "history")
    consumers = application_timeline.consumer_verdicts(history).consumers

    def copies(starts_us, *assigned):
        processes = [
            ("command-0", {"copy": copy, "from_us": t_us, "to_us": None}) for copy, t_us in enumerate(starts_us)
        ]
        keys = ("t_us", "member", "partitions")
        events = [{"group": "shipping", **dict(zip(keys, values, strict=True))} for values in assigned]
        spans = application_timeline._assignments(SimpleNamespace(of=lambda _: events), consumers, processes)
        return [(span["copy"], span["to_us"]) for span in spans["command-0"]]

    changes = (2, "a", ["orders-0", "orders-1"]), (6, "b", ["orders-1"]), (7, "a", ["orders-0"])
    assert copies([1, 5], *changes) == [(0, 6), (1, None), (0, None)]
    assert copies([1, 1], *changes) == [(None, 6), (None, None), (None, None)]


def test_a_long_lag_keeps_its_peak_and_its_end():
    lags = [(t_us, 10_000 if t_us == 4_321 else t_us % 7) for t_us in range(9_999)]
    kept = application_timeline._thinned(lags)
    assert len(kept) <= application_timeline.MAX_LAGS
    assert (4_321, 10_000) in kept and kept[-1] == lags[-1]


def test_a_consumer_goes_on_at_the_lowest_offset_of_one_read():
    skip = Trail([(1, 65), (2, 69), (2, 67), (2, 68), (3, 70)]).skip_of(66)
    assert (skip.from_us, skip.to_us, skip.offset) == (1, 2, 67)


def test_the_end_of_a_log_has_no_colours_and_no_inherited_secret(tmp_path, monkeypatch):
    monkeypatch.setenv("API_TOKEN", "inherited-ocelot")
    monkeypatch.setenv("TOKEN_FILE", "/etc/billing/key")
    log = tmp_path / "app.log"
    log.write_text("\x1b[32mINFO\x1b[0m token inherited-ocelot from /etc/billing/key\n")
    mask_secrets_of([], {}, str)
    try:
        assert tail(log) == ["INFO token **************** from /etc/billing/key"]
    finally:
        forget_secrets()
