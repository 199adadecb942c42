"""How a report labels commit ranges, counts and setups, and how the page shows text."""

from dataclasses import replace

import pytest

from kcontroller_reports.aggregates.history.values import Absence, CommitRange, Gone, GroupedHistory, History, Revision
from kcontroller_reports.aggregates.limits import LimitResult
from kcontroller_reports.aggregates.outages import FaultOutage, Outages
from kcontroller_reports.aggregates.summary import Setup
from kcontroller_reports.formatting import rounded_beside, shorten_words
from kcontroller_reports.output.failure_entries import failure_lines
from kcontroller_reports.output.failure_fields import quote_code
from kcontroller_reports.output.markdown import report_md
from kcontroller_reports.output.overview import build_overview, overview_text
from kcontroller_reports.output.page import page_html
from kcontroller_reports.output.setup_labels import with_chosen_labels
from kcontroller_reports.output.status import failure_title, findings
from tests.tools.summaries import FAILURE, RUN, summary

VIOLATED = (replace(RUN, verdict="violated"),)
OUTAGES = Outages((FaultOutage(RUN.setup, "kill", applied=1),))


def page_of(content):
    return page_html(content, build_overview(content)).partition("<body>")[2]


@pytest.mark.parametrize(("label", "text"), [("Broke in", "a..b"), ("Fixed in", "b..c")])
def test_each_range_of_a_fixed_failure_has_its_label(label, text):
    bad = Revision("b", "2026-03-02")
    ranges = {"broke_in": CommitRange("a", "b", None, None), "fixed_in": CommitRange("b", "c", None, None)}
    gone = Gone("sim", "violated", "stuck", "fixed", bad, bad, Absence("c", "2026-03-03", 6), **ranges)
    content = summary(history=History(by_site=GroupedHistory(gone=(gone,))))
    overview = build_overview(content)

    assert f"     {label}: {text}" in overview_text(overview).splitlines()
    assert f"  - **{label}:** {text}\n" in report_md(content, overview)
    assert f"<dt>{label}</dt><dd>{text}</dd>" in page_of(content)


def test_the_page_shows_code_and_line_breaks_but_no_markup_of_a_run():
    page = page_of(summary(VIOLATED, (replace(FAILURE, seen="raise `<rate>`\nor the limit"),)))
    assert "raise <code>&lt;rate&gt;</code><br>or the limit" in page
    assert "`" not in page
    assert r"\x0a" not in page


def test_faults_and_invariants_have_a_description_on_hover():
    page = page_of(summary(VIOLATED, (FAILURE,), outages=OUTAGES))
    assert '<h3 id="failure-1" class="violated" title="' in page
    assert '<td class="first" title="' in page


def test_outages_precede_the_limits():
    limit = LimitResult(RUN.setup, "smoke", "max_longest_outage_s", 10, 1, 1, 0, 0, 0, 0, 5.289209)
    page = page_of(summary(limits=(limit,), outages=OUTAGES))
    assert page.index(">kill<") < page.index(">5.289 s<")


@pytest.mark.parametrize(
    ("value", "bound", "shown"), [(123456, 0, 123456), (3.00004, 3, 3.00004), (2.99996, 2.99998, 2.99996), (0, 0, 0)]
)
def test_rounding_keeps_counts_and_the_side_of_the_bound(value, bound, shown):
    assert rounded_beside(value, bound) == shown


def test_a_title_names_a_failed_step_of_a_fault_once():
    cause = "observed: fault-0 (kill); not-observed: no evidence within 5 s"
    assert failure_title("environment", cause) == "environment: not observed: fault-0 (kill): no evidence within 5 s"


def test_the_setup_precedes_what_became_of_failing_seeds():
    content = summary(VIOLATED, (FAILURE,))
    (finding,) = findings(content)
    retested = replace(finding, retested=True, label="sim", frequency="gate: seed 3 did not run")
    assert failure_lines(1, [retested], content).frequency == "with sim, gate: seed 3 did not run"


def test_a_title_is_cut_between_words():
    assert shorten_words("no write for 15.519 s", 18) == "no write for …"


@pytest.mark.parametrize(
    ("keys_by_label", "expected"),
    [
        ({"sim · plugins p=1 · commit a": "sim"}, [""]),
        ({"sim · plugins p=1 · commit a": "sim", "process · commit a": "process"}, ["sim", "process"]),
        (
            {"sim · assignment striped": "sim", "sim · assignment rack-aware": "sim · assignment rack-aware"},
            ["sim", "sim · assignment rack-aware"],
        ),
        ({"sim · plugins p=1": "sim", "sim · plugins p=2": "sim"}, ["sim · plugins p=1", "sim · plugins p=2"]),
    ],
)
def test_a_setup_is_named_by_choices_unless_they_are_ambiguous(keys_by_label, expected):
    empty = Setup("", "", altered=False, outcomes={}, counts={}, commit=None, last_started=None)
    setups = [replace(empty, name=label, label=label, key=key) for label, key in keys_by_label.items()]
    assert [setup.label for setup in with_chosen_labels(setups)] == expected


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("assert a, (", "`assert a`"),
        ("assert f(a, (", "`assert f(a, ( …`"),
        ("assert (", "`assert ( …`"),
        ("f()", "`f()`"),
        (f"f({'a, ' * 40})", f"`f({'a, ' * 40})`"),
    ],
)
def test_a_wrapped_statement_has_no_dangling_bracket(line, shown):
    assert quote_code(line) == shown
