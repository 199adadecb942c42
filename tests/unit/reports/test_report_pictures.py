"""The page's pictures show what failed, tell names apart, and say what they leave out."""

import json
import re
from dataclasses import replace
from importlib.resources import files
from pathlib import Path

import pytest

from kcontroller_chaos.comparison.result import FigureComparison
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.history.values import History, Night
from kcontroller_reports.aggregates.plugin_calls import PluginCalls
from kcontroller_reports.output.comparisons import pairs_svg
from kcontroller_reports.output.drawing import NODE_COLOURS, FaultStyles, NodeColours, with_unique_ids
from kcontroller_reports.output.gantt import NARROW, WIDE, FaultLayout
from kcontroller_reports.output.lane_labels import distinct_labels
from kcontroller_reports.output.overview import build_overview
from kcontroller_reports.output.page import page_html
from kcontroller_reports.output.plots import View, timeline_plot
from kcontroller_reports.output.plugin_lines import plugin_lines
from kcontroller_reports.output.run_tables import span_tables
from kcontroller_reports.output.timelines import Fault, Leader, Session, Timeline, Window
from tests.tools.summaries import FAILURE, RUN, summary, timeline_json

S = 1_000_000
END = 10 * S
EMPTY = Timeline(0, END, True, (), (), (), (), (), (), {}, 0)
KILL = Fault(S, 8 * S, "fault-1", "partition", "all", 1, "healed", None)
BROKERS = range(1001, 1011)
VIOLATED = (replace(RUN, verdict="violated"),)
STYLE = (files("kcontroller_reports") / "templates/style.css").read_text(encoding="utf-8")


def led(*partitions: str) -> Timeline:
    leaders = tuple(Leader(0, END, name, 1, 0, 1) for name in partitions)
    return replace(EMPTY, leaders=leaders, partitions=len(partitions))


def with_sessions(timeline: Timeline) -> Timeline:
    return replace(timeline, sessions=tuple(Session(0, END, "zookeeper", node, "0xa", "", "") for node in BROKERS))


def plot(timeline: Timeline, layout=WIDE) -> str:
    return timeline_plot(timeline, FaultStyles([]), View(0, END, layout), label="")[0]


def texts(svg: str) -> list[str]:
    return re.findall(r">([^<]+)</text>", svg)


def page_of(content) -> str:
    return page_html(content, build_overview(content)).partition("<body>")[2]


def card_of(directory: Path, failure: Failure, **window) -> str:
    document = timeline_json(1)
    document["ended_us"] = END
    times = {"asked_us": S, "applied_us": S, "observed_us": S, "healed_us": 2 * S}
    document["faults"] = [{"id": "crash", "kind": "kill", "mode": "", "node": 1, "status": "healed", **times}]
    document["windows"][0] |= {"name": failure.cause, **window}
    (directory / "timeline.json").write_text(json.dumps(document))
    page = page_of(summary(VIOLATED, (replace(failure, directory=str(directory)),)))
    return page.partition('class="card"')[2].partition('class="folds"')[0]


@pytest.mark.slow
def test_the_evidence_of_a_loss_shows_its_fault_before_many_other_events(tmp_path: Path) -> None:
    fault = {"t_us": S, "writer": "engine", "text": "the kill", "witness": True}
    routine = {"t_us": 5 * S - 1, "writer": "zookeeper", "text": "a write", "witness": False}
    election = {"t_us": 5 * S, "writer": "zookeeper", "text": "the election", "witness": True}
    failure = replace(FAILURE, cause="max_records_lost", witness=json.dumps({"t_us": 5 * S}))
    card = card_of(tmp_path, failure, at_us=5 * S, to_us=7 * S, events=[fault, *[routine] * 20, election])
    assert "crash, kill (node 1)" in texts(card)
    assert "the kill ← witness" in re.sub("<details><summary>12 events before.*?</details>", "", card, flags=re.DOTALL)


@pytest.mark.slow
def test_a_limit_without_a_time_shows_the_whole_run(tmp_path: Path) -> None:
    failure = replace(FAILURE, cause="max_client_unavailable_s", witness='{"value": 3}', began_us=END)
    card = card_of(tmp_path, failure, at_us=END, from_us=END - 2 * S, to_us=END, events=[])
    assert "crash, kill (node 1)" in texts(card)
    assert "<dt>began" not in card


@pytest.mark.parametrize("failed", ["orders-48", "never-led-0"])
def test_a_run_has_a_lane_for_the_partition_that_failed(failed: str) -> None:
    window = Window(0, END, "invariant", "rule", S, 0, (), failed, ())
    timeline = replace(led(*(f"orders-{number}" for number in range(60))), windows=(window,))
    assert View(0, END, NARROW).partitions(timeline)[0] == failed


@pytest.mark.parametrize("layout", [WIDE, NARROW], ids=["wide", "narrow"])
def test_lanes_of_similar_topics_show_where_they_differ(layout) -> None:
    timeline = led(*(f"com.example.payments.{name}.events.v1-6" for name in ("settlement", "chargeback")))
    labels = [text for text in texts(plot(timeline, layout)) if text.endswith("-6")]
    assert [label[:11] for label in labels] == ["…chargeback", "…settlement"]


@pytest.mark.parametrize("letters", [8, 15, 22])
def test_no_two_names_get_one_label(letters: int) -> None:
    names = [f"{'a' * 30}{first}{'b' * 30}{second}{'c' * 30}" for first in "xy" for second in "xyz"]
    labels = distinct_labels([*names, "short"], letters)
    assert len(set(labels.values())) == len(names) + 1
    assert max(map(len, labels.values())) <= letters
    assert labels["short"] == "short"


def test_a_plot_names_what_it_leaves_out() -> None:
    timeline = with_sessions(led(*(f"orders-{number}" for number in range(8))))
    assert View(0, END, WIDE).left_out(timeline, timeline) == ["the sessions of node 1010"]
    assert View(0, END, NARROW).left_out(timeline, timeline) == [
        "2 of 8 partitions",
        "the sessions of nodes 1004, 1005, 1006, 1007, 1008, 1009 and 1 more",
    ]
    small = led("orders-0")
    assert View(0, END, NARROW).left_out(small, small) == []
    assert View(0, END).left_out(small, replace(small, leaders=())) == ["1 of 1 partition"]


def test_the_margin_grows_with_long_node_ids() -> None:
    right_end = re.search(r'<text [^>]*\bx="([\d.]+)"[^>]*>node 1001: ZooKeeper<', plot(with_sessions(EMPTY), NARROW))
    assert right_end and float(right_end[1]) > 96, "the label is 96 points wide in DejaVu Sans"


def test_a_fault_keeps_its_kind_on_a_phone_and_has_a_table() -> None:
    text, _ = FaultLayout(0, END, NARROW).label(replace(KILL, to_us=END))
    assert text == "network partition:all (node 1)"
    assert FaultLayout(0, END, NARROW).label(replace(KILL, from_us=4 * S, to_us=6 * S))[0] == "partition"
    (table,) = span_tables(replace(EMPTY, faults=(KILL,)))
    assert [cell.text for cell in table.grid(1).rows[0]][:4] == ["fault-1", "network partition", "all", "1"]


def test_print_keeps_charts_legends_and_table_headings() -> None:
    rules = STYLE.partition("@media print")[2]
    assert re.search(r"\.nights i, \.legend i[^{]*\{[^}]* print-color-adjust: exact", rules)
    assert re.search(r"figure \{ break-inside: avoid", rules)
    assert "@media (max-width" not in STYLE, "paper is narrow too"
    page = page_of(summary())
    assert page.count("<table>") == page.count("<thead>") > 0


def test_a_plugin_that_a_timeout_disabled_says_so() -> None:
    seen = "the call did not return within 1 s; the selector is disabled for this term"
    calls = tuple(PluginCalls(RUN.setup, name, "offline", 1, 1, 0) for name in ("slow", "quick"))
    content = summary(VIOLATED, (replace(FAILURE, seen=seen, site="slow|||"),), plugin_calls=calls)
    assert [line.text for line in plugin_lines(content).rows] == [
        "selector slow: 1 call; disabled after a call ran out of time",
        "selector quick: 1 call",
    ]


def test_equal_plots_share_no_id() -> None:
    first, second, _ = with_unique_ids(plot(replace(EMPTY, faults=(KILL,))) * 2).split("</svg>")
    ids = [set(re.findall(' id="([^"]+)"', svg)) for svg in (first, second)]
    assert not ids[0] & ids[1]
    assert set() < set(re.findall(r"url\(#([^)]+)\)", second)) <= ids[1]


def test_the_link_to_the_evidence_leads_into_the_card() -> None:
    heading, _, content = page_of(summary(VIOLATED, (FAILURE,))).partition('class="card"')[2].partition("</summary>")
    assert 'id="evidence-1"' in content
    assert "evidence-1" not in heading


def test_nodes_have_distinct_colours_whatever_their_ids() -> None:
    nodes = range(0, NODE_COLOURS**2, NODE_COLOURS)
    assert len({NodeColours(nodes).colour(node) for node in nodes}) == NODE_COLOURS
    assert len(set(re.findall(r"--node-\d+: ([^;]+);", STYLE))) == 2 * NODE_COLOURS


def test_a_short_bar_has_the_id_of_its_node() -> None:
    assert "1001" in texts(plot(replace(EMPTY, leaders=(Leader(0, S // 2, "orders-0", 1001, 0, 1),))))


def test_the_start_of_an_outage_is_given_once() -> None:
    failure = replace(FAILURE, where="1.000 s into the run", began_us=S)
    assert page_of(summary(VIOLATED, (failure,))).count("1.000 s into the run") == 1


def test_a_night_says_which_runs_it_omits() -> None:
    nights = (Night("2026-03-01", None, 1, 0, 0, 0, 0, True),)
    assert '1 held (without runs with a mutant or a disabled fault)"' in page_of(
        summary(history=History(nights=nights))
    )


def test_dots_in_the_corners_leave_room_for_the_labels() -> None:
    figure = FigureComparison(
        name="n", label="n", unit="", lower_is_better=True, seeds=(1, 2), a=(0, 9), b=(9, 0), median_a=0, median_b=0,
        difference=0, interval=None, wins=1, losses=1, ties=0,
    )  # fmt: skip
    svg = pairs_svg(figure)
    (baseline,) = re.findall(r'<text [^>]*\by="([\d.]+)"[^>]*>A wins<', svg)
    dots = svg.partition("PathCollection")[2].partition("</g>")[0]
    top = min(float(y) for y in re.findall(r'\by="([\d.]+)"', dots) or re.findall(r"M [\d.]+ ([\d.]+)", dots))
    assert top - float(baseline) > 9, "the largest dot has a radius of 7 points"
