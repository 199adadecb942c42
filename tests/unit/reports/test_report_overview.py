"""The first screen of a report: current and past failures, the command that reproduces each, and the size limits."""

from __future__ import annotations

import json
import math
import shlex
from dataclasses import replace
from datetime import date, timedelta
from pathlib import Path

import pytest

from kcontroller_reports.aggregates.failures import Consequence, Failure
from kcontroller_reports.aggregates.history import History, Origin
from kcontroller_reports.aggregates.summary import FaultKind, Invariant, Recovery, Run, StoreCounts, Summary
from kcontroller_reports.output.commands import Reproduction, reproduce
from kcontroller_reports.output.markdown import LIMIT, report_md
from kcontroller_reports.output.overview import SCREEN_LINES, build_overview, overview_text
from kcontroller_reports.output.page import MAX_BYTES, page_html
from kcontroller_reports.output.sections import Column, Section
from tests.tools.summaries import summary_of
from tests.unit.cli.test_cli_help import PARSER
from tests.unit.reports.test_report_outputs import FAILURE, RUN, summary, timeline_json


def night(number: int, verdict: str = "held") -> Run:
    """The run of one night, at that night's commit."""
    commit, day = f"{number:010d}", date(2026, 1, 1) + timedelta(number)
    where = {"setup": f"process · commit {commit}", "directory": f"runs/{number}", "started": f"{day}T03:00:00.000Z"}
    return replace(RUN, commit=commit, verdict=verdict, run=str(number), **where)


def failure_in(run: Run, cause: str) -> Failure:
    return replace(FAILURE, setup=run.setup, directory=run.directory, cause=cause, cause_key=cause)


def origin_of(failure: Failure, **fields: object) -> Origin:
    origin = Origin(
        setup=failure.setup, verdict=failure.verdict, cause_key=failure.cause_key, new=True, first_commit=None,
        first_day="2026-01-02", first_campaign="smoke", earlier_runs=5, last_held=None, runs=1, revisions=1,
        last_day="2026-01-02", later_runs=0,
    )  # fmt: skip
    return replace(origin, **fields)


def formats(content: Summary) -> list[str]:
    overview = build_overview(content)
    texts = overview_text(overview), report_md(content, overview), page_html(content, overview)
    return [" ".join(text.split()).lower() for text in texts]


def test_a_fixed_failure_is_in_the_past_and_listed_once() -> None:
    runs = tuple(night(number, "violated" if 3 <= number <= 40 else "held") for number in range(200))
    content = summary(runs, tuple(failure_in(run, "fixed") for run in runs[3:41]))
    overview = build_overview(content)

    assert [(one.title, one.past) for one in overview.failures] == [("fixed", True)]
    assert overview.status.latest == "1 of 1 run held at the last tested commit 0000000199 (2026-07-19)"
    for text in formats(content):
        assert "no current failure. 1 failure occurred only in earlier runs." in text
        assert "last seen at commit 0000000040 (2026-02-10)" in text
    page = page_html(content, overview)
    assert '<div class="verdict" style="--worst: var(--held)">' in page
    assert "The table lists 20 of 200 setups" in page and overview.detailed[0].commit == "0000000199"


def test_a_current_failure_comes_before_a_worse_one_in_the_past() -> None:
    runs = (night(1, "violated"), night(2, "environment"))
    now = replace(failure_in(runs[1], "not healed"), verdict="environment")
    content = summary(runs, (failure_in(runs[0], "old"), now), history=History(origins=(origin_of(now),)))

    assert [one.title for one in build_overview(content).failures] == ["environment: not healed", "old"]
    for text in formats(content):
        assert "1 current failure, which is new." in text and "new on 2026-01-02" in text


def test_without_commits_later_runs_put_a_failure_in_the_past() -> None:
    failure = failure_in(RUN, "old")
    history = History(origins=(origin_of(failure, later_runs=400),))
    for text in formats(summary((replace(RUN, commit=None, verdict="violated"),), (failure,), history=history)):
        assert "no current failure" in text and "last seen 2026-01-02, and not in the 400 runs since" in text


@pytest.mark.parametrize(
    ("stored", "words"),
    [
        (900, "covers 2 runs, 1 of them new to the store. the store holds 900; --all covers them all."),
        (2, "covers the whole store: 2 runs, 1 of them new."),
    ],
)
def test_names_the_part_of_the_store_that_it_covers(stored: int, words: str) -> None:
    for text in formats(summary((RUN, replace(RUN, seed=2)), store=StoreCounts(added=1, stored=stored))):
        assert words in text


def test_replays_a_directory_from_any_working_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "a b").mkdir()
    run = replace(RUN, directory="a b", location=str(tmp_path / "a b"))
    assert reproduce(run) == Reproduction(f"kcontroller replay '{tmp_path}/a b'")
    monkeypatch.chdir(tmp_path)
    assert reproduce(run) == Reproduction("kcontroller replay 'a b'")
    assert reproduce(replace(run, seed=None)).command is None


@pytest.mark.parametrize(("location", "why"), [(None, "the run is packed"), ("gone", "the run's directory is gone")])
def test_a_run_without_a_directory_is_run_from_its_seed(location: str | None, why: str) -> None:
    run = replace(RUN, location=location, mutant="KAFKA-1", selectors="offline=mine, preferred=noop", plugins="ours=1")
    found = reproduce(run)

    assert found.command == (
        "kcontroller campaign run smoke.toml --seeds 1 --backend process --mutant KAFKA-1 "
        "--selector offline=mine --selector preferred=noop"
    )
    assert PARSER.parse_args(shlex.split(found.command)[1:]).mutant == "KAFKA-1"
    assert found.note == f"{why}, so run its seed again with commit 4f2a91c and the plugins ours=1"
    content = summary_of([run])
    page = page_html(content, build_overview(content))
    assert f"No plot: {why}".replace("'", "&#39;") in page and found.command in page


def huge(root: Path, setups: int, text: str) -> Summary:
    """Every list is long, and so is every text. Escaping makes `text` longer still."""
    document = timeline_json(3)
    document["windows"][0]["events"] = [{"t_us": 1, "writer": text, "text": text, "witness": False}] * 100
    (root / "timeline.json").write_text(json.dumps(document))
    runs = tuple(
        replace(night(n % setups, "violated"), seed=n, campaign=f"{n}{text}", reason=text, notes=text, known=text)
        for n in range(600)
    )
    after = tuple(Consequence(f"{n}{text}", None, 1, text, text, 1) for n in range(30))
    details = {"seen": text, "expected": text, "where": text, "faults": (text,) * 9, "consequences": after}
    failures = [replace(failure_in(run, f"{run.seed}{text}"), location=str(root), **details) for run in runs]
    names = [(run.setup, f"{n}{text}") for run in runs[:setups] for n in range(8)]
    return summary_of(
        runs,
        failures=(*(replace(one, cause="cause 1") for one in failures[:setups]), *failures[setups:]),
        invariants=tuple(Invariant(*name, text, 1, 0, 1, 0, 0, 1, None) for name in names),
        recovery=tuple(Recovery(*name, 1, 1, 0, None, None, None, math.inf, (math.inf,)) for name in names),
        fault_kinds=tuple(FaultKind(*name, 1, 0, 1, 1, 1, 1, 1, 1, 1) for name in names),
        remarks=(text,) * 200,
        store=StoreCounts(added=1, stored=10**6),
    )


@pytest.mark.parametrize(
    ("setups", "text"), [(5, "x"), (300, "word " * 400), (1, "\x1b" * 300)], ids=["short", "long", "escaped"]
)
def test_the_terminal_summary_fits_one_screen(tmp_path: Path, setups: int, text: str) -> None:
    lines = overview_text(build_overview(huge(tmp_path, setups, text))).splitlines()

    assert sum(math.ceil(len(line) / 118) for line in lines) <= SCREEN_LINES
    assert all(any(line.startswith(start) for line in lines) for start in ("VERDICT", "STORE", "  1. ", "     -> "))
    assert lines[-1].startswith("More in report.html: ") and "failures" in lines[-1]


@pytest.mark.slow
def test_the_page_stays_under_5_mb(tmp_path: Path) -> None:
    content = huge(tmp_path, 300, '"' * 2000)
    section = Section("ours", "big", "", (Column("a", False),) * 20, (('"' * 200,) * 20,) * 100, True, "A" * 400_000)
    overview = build_overview(content)
    page = page_html(content, overview, sections=[section] * 10)

    assert len(page.encode()) < MAX_BYTES == 5_000_000
    assert "its lists are shortened" in page and "kcontroller replay" in page
    assert len(report_md(content, overview, sections=[section] * 10).encode()) <= LIMIT
