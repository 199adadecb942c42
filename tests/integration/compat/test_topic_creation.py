"""New runs create many topics concurrently. Whatever repeats a run creates them as that run did."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.history import read_history
from kcontroller_chaos.runner import initial_topics
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, regression, run, shrink
from kcontroller_chaos.search.spec import schedule_of
from tests.tools.stored_runs import unpacked

pytestmark = pytest.mark.simulated

MUTANT = "KAFKA-3143"


@pytest.fixture(autouse=True)
def released(tmp_path, monkeypatch):
    """A run of release 0.5.0 with 101 topics, and the campaign and test that its `shrink` wrote."""
    monkeypatch.chdir(unpacked("0.5.0-many-topics", tmp_path))


def spec_with(topics, key="", **options):
    text = f'[campaign]\nname = "topics"\nduration_s = 1\n{key}\n'
    for number in range(topics):
        text += f'[[topics]]\nname = "t.{number}"\npartitions = 1\nreplication_factor = 1\n'
    return RunSpec(campaign=text, backend="sim", **options)


def is_concurrent(spec):
    sent = RunSpec.from_json(spec.to_json())
    return schedule_of(sent, sent.load_campaign()).concurrent_topics


def directory_of(spec):
    return run(spec, executor=InProcessExecutor())[0].directory


def transactions(directory):
    return list(read_history(directory / "history").of("zk.txn"))


def repeats(directory, campaign, test):
    return [
        StoredRun.load(directory).spec,
        RunSpec(campaign=campaign, backend="sim", mutant=MUTANT),
        regression.spec_in(test),
    ]


def released_repeats():
    return repeats("run", Path("many-seed-1.toml").read_text(), Path("test_many_seed_1.py").read_text())


@pytest.mark.parametrize(
    ("topics", "key", "expected"),
    [
        (100, "", False),
        (101, "", True),
        (101, "concurrent_topics = false", False),
        (1, "concurrent_topics = true", True),
    ],
)
def test_the_key_or_else_the_number_of_topics_decides(topics, key, expected):
    assert is_concurrent(spec_with(topics, key)) is expected


def test_a_strategy_sees_the_load_of_topics_that_are_not_written_yet(monkeypatch):
    monkeypatch.setattr(initial_topics, "BATCH_SIZE", 4)
    directory = directory_of(spec_with(15, "concurrent_topics = true", assignment="fewest-moves"))
    tree = read_history(directory / "history").of("zk.tree")[-1]
    assert sorted(partition["replicas"] for partition in tree["partitions"]) == [[0]] * 5 + [[1]] * 5 + [[2]] * 5
    assert json.loads((directory / "run.json").read_text())["schedule"]["concurrent_topics"] is True


def test_the_files_of_an_earlier_release_create_one_topic_at_a_time():
    assert [is_concurrent(spec) for spec in released_repeats()] == [False, False, False]


@pytest.mark.slow
def test_the_files_of_an_earlier_release_repeat_its_transactions():
    for spec in released_repeats():
        assert transactions(directory_of(spec)) == transactions(Path("run"))


@pytest.mark.exhaustive
def test_the_files_of_a_concurrent_run_repeat_its_transactions():
    directory = directory_of(replace(StoredRun.load("run").spec, schedule=None))
    assert transactions(directory) != transactions(Path("run"))
    shrunk = shrink(directory, executor=InProcessExecutor())
    for spec in repeats(directory, shrunk.exported.campaign, shrunk.test):
        assert is_concurrent(spec)
        assert transactions(directory_of(spec)) == transactions(directory)
