"""Recorded runs of real programs get the verdicts that follow from their code (tests/data/recorded_runs/README.md)."""

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from tests.tools.recorded_runs import DATA, read_expected, unpack

pytestmark = pytest.mark.slow

EXPECTED = read_expected()


@pytest.mark.parametrize("name", EXPECTED)
def test_a_recorded_run_gets_its_verdict(name, tmp_path):
    expected = EXPECTED[name]
    verdicts = evaluate_run(unpack(name, tmp_path))
    violated = {entry["name"] for entry in verdicts["invariants"] if entry["verdict"] == "violated"}
    assert (verdicts["overall"], violated) == (expected["status"], set(expected["violated"])), expected["why"]


def test_every_archive_has_a_campaign_and_an_explained_verdict():
    archives = {file.relative_to(DATA).as_posix() for file in DATA.glob("*/*.tar.xz")}
    assert archives == {f"{name}.tar.xz" for name in EXPECTED}
    for name, expected in EXPECTED.items():
        assert (DATA / f"{name}.toml").exists()
        assert expected["why"]


def test_the_archives_stay_small():
    assert 0 < sum(file.stat().st_size for file in DATA.glob("*/*.tar.xz")) < 3_000_000


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("backlog-copied-times", "was still working"),
        ("hang-after-rejoining", "stalled"),
        ("kill-static-early-commit", "lost 1 message"),
        ("silent-one-partition", "has not committed"),
        ("silent-commits", "showed only its commits"),
    ],
)
def test_the_verdict_says_what_a_consumer_without_steps_was_doing(name, reason, tmp_path):
    verdicts = evaluate_run(unpack(f"applications/{name}", tmp_path))
    assert any(reason in part["detail"] for part in verdicts["parts"].values())


def test_a_consumer_that_exits_after_the_whole_batch_is_not_in_doubt(tmp_path):
    verdicts = evaluate_run(unpack("applications/batch-finished", tmp_path))
    by_name = {entry["name"]: entry["verdict"] for entry in verdicts["invariants"]}
    assert (by_name["consumers-process-records"], verdicts["parts"]["operations"]["verdict"]) == ("held", "held")
    assert [name for name, verdict in by_name.items() if verdict == "unknown"] == ["producers-recover"]
