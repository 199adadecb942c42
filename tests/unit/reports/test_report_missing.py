"""Missing runs: which jobs form a batch, which runs it lacks, and why."""

from dataclasses import replace
from io import BytesIO
from xml.etree import ElementTree

import pytest

from kcontroller_chaos.campaign.seeds import format_seeds, parse_seeds
from kcontroller_chaos.search.batch_plan import shares
from kcontroller_reports.aggregates.history.missing import BATCH_US, Part, missing_runs
from kcontroller_reports.aggregates.history.values import History
from kcontroller_reports.output.history_text import missing_lines
from kcontroller_reports.output.junit import write_junit

ONE = Part("batch", [("smoke", "1..6")], 1, 2, 0, planned_us=0, day="2026-03-01", seeds=None, last_us=60 * 10**6)
TWO, CUT = replace(ONE, shard=2, planned_us=1), replace(ONE, seeds=[1])
LOST = (
    "3 planned runs are missing on 2026-03-01, from a command that planned 6: "
    "nothing arrived from shard 2/2; smoke, seeds 2, 4, 6"
)
ABSENT = "2 planned runs are missing on 2026-03-01, from a command that planned 6: {}smoke, seeds 3, 5"
OLD = [replace(one, given=False, pipeline="1") for one in (ONE, TWO)]
NEXT_NIGHT = 2 * BATCH_US


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ([ONE, TWO], []),
        ([ONE], [LOST]),
        ([replace(ONE, given=False)], []),
        ([ONE, replace(TWO, given=False)], []),
        ([ONE, replace(TWO, commit="other", given=False)], [LOST]),
        ([ONE, replace(TWO, planned_us=NEXT_NIGHT)], []),  # the lost shard is repeated
        ([*OLD, replace(ONE, pipeline="1", planned_us=NEXT_NIGHT)], []),  # a retry
        ([*OLD, replace(ONE, pipeline="2", planned_us=2)], [LOST]),
        ([ONE, TWO, replace(ONE, planned_us=BATCH_US)], []),
        ([ONE, TWO, replace(ONE, planned_us=BATCH_US + 1)], [LOST]),
        ([CUT, TWO], [ABSENT.format("")]),
        ([CUT, TWO, replace(ONE, planned_us=2, seeds=[3, 5])], []),
        ([replace(CUT, max_seconds=60), TWO], [ABSENT.format("stopped by --max-seconds 60; ")]),
        ([replace(CUT, max_seconds=600), TWO], [ABSENT.format("")]),
        ([replace(CUT, fail_fast=True), TWO], [ABSENT.format("")]),
        (
            [replace(CUT, fail_fast=True, failed=True)],
            [
                LOST,
                "A command skipped 2 of its 6 planned runs: stopped by --fail-fast or pytest's -x; smoke, seeds 3, 5",
            ],
        ),
        ([replace(ONE, campaigns=[("smoke", "edited")])], []),
    ],
)
def test_missing_runs(parts: list[Part], expected: list[str]) -> None:
    missing, skipped, _ = missing_runs(parts)
    assert missing_lines(History(missing=missing, skipped=skipped)) == expected


@pytest.mark.parametrize(("last", "counts"), [(9_999, (1, 0)), (10_000, (0, 1))])
def test_an_open_ended_job_lacks_nothing(last: int, counts: tuple[int, int]) -> None:
    missing, skipped, _ = missing_runs([replace(CUT, campaigns=[("smoke", f"1..{last}")], shards=1, max_seconds=60)])
    assert (len(missing), len(skipped)) == counts
    assert (*missing, *skipped)[0].seeds == f"2..{last}"


@pytest.mark.parametrize(
    ("arrived", "expected"), [((0, 1, 2), "a, b, c, seeds 2, 4"), ((0,), "b, c, seeds 1..4; a, seeds 2, 4")]
)
def test_names_no_run_that_arrived(arrived: tuple[int, ...], expected: str) -> None:
    campaigns = [(name, "1..4") for name in "abc"]
    missing = missing_runs([replace(ONE, campaigns=campaigns, campaign=number) for number in arrived])[0]
    assert missing_lines(History(missing=missing))[0].endswith(f"shard 2/2; {expected}")


def test_a_shard_that_two_commands_lost_is_named_once() -> None:
    other = replace(ONE, batch="other", campaigns=[("gate", "1..6")])
    (line,) = missing_lines(History(missing=missing_runs([ONE, other])[0]))
    assert line.startswith("6 planned runs are missing on 2026-03-01, from 2 commands that planned 12: ")
    assert line.count("shard 2/2") == 1
    assert "gate" in line and "smoke" in line


def test_commands_that_lost_different_shards_have_a_line_each() -> None:
    missing = missing_runs([ONE, replace(TWO, batch="other")])[0]
    assert len(missing_lines(History(missing=missing))) == 2


def test_shards_continue_across_campaigns() -> None:
    sizes = [3, 1, 5, 2]
    runs = [(campaign, seed) for campaign, size in enumerate(sizes) for seed in range(size)]
    for shard in range(1, 5):
        own = [(campaign, seed) for campaign, its in enumerate(shares(sizes, shard, 4)) for seed in its]
        assert own == runs[shard - 1 :: 4]


@pytest.mark.parametrize("text", ["3", "9,1..4,7", "5000..900000,1"])
def test_a_plan_keeps_the_order_of_seeds(text: str) -> None:
    assert format_seeds(parse_seeds(text)) == text


def test_junit_shows_missing_runs_as_skipped() -> None:
    write_junit(file := BytesIO(), (), (), missing_runs([ONE])[0])
    suites = ElementTree.fromstring(file.getvalue())
    assert (suites.get("errors"), [case.get("message") for case in suites.iter("skipped")]) == ("0", [LOST])
