"""How a simulated replay reports that it differs from its original."""

import gc
import json
import re
import shutil
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary, StoredRun
from pytest_kcontroller.runtime.garbage import GC_THRESHOLDS

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "one-death"
duration_s = 5
[cluster]
nodes = 4
session_timeout_ms = 1000
[[topics]]
name = "orders"
partitions = 8
replication_factor = 4
[[faults]]
kind = "kill"
target = "node:1"
at_s = 1
duration_s = 2
"""
MODULE = "moody_selector"
PLUGIN = """
import gc

from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import LeaderChoice

pick, thresholds = min, None


class Moody:
    name = "moody"

    def __init__(self, mood):
        self.mood = mood

    def select(self, partition, reason):
        global thresholds
        thresholds = gc.get_threshold()
        isr = tuple(replica for replica in partition.isr if partition.brokers.live(replica))
        return LeaderChoice(pick(isr), isr) if isr else None


@hookimpl
def kcontroller_leader_selectors():
    return [Moody]
"""


def run(spec: RunSpec) -> RunSummary:
    (summary,) = InProcessExecutor().run([spec])
    return summary


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path | None]:
    folder = tmp_path_factory.mktemp("original")
    (folder / "c.toml").write_text(CAMPAIGN)
    (folder / f"{MODULE}.py").write_text(PLUGIN)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        spec = RunSpec.from_file(folder / "c.toml", backend="sim", out=folder, plugins=[MODULE])
        yield run(replace(spec, selectors={"offline": {"name": "moody", "mood": 1}})).directory
    del sys.modules[MODULE]


@pytest.fixture
def stored(original: Path, tmp_path: Path) -> StoredRun:
    return StoredRun.load(shutil.copytree(original, tmp_path / "run"), out=tmp_path)


def differences(stored: StoredRun, **changes: Any) -> list[str]:
    verdict, *lines = stored.comparison_lines([run(replace(stored.spec, **changes))])
    assert verdict == "the verdict reproduced 1 of 1 times: held"
    return lines


def edit(file: Path, old: str, new: str) -> None:
    text, count = re.subn(old, new, file.read_text(), count=1)
    assert count == 1
    file.write_text(text)


def test_an_equal_replay_has_no_difference(stored: StoredRun) -> None:
    assert differences(stored) == []


def test_a_replay_after_a_fix_says_that_the_violation_is_gone(tmp_path: Path) -> None:
    spec = RunSpec.from_file("builtin:zombie", seed=1, backend="sim", out=tmp_path, mutant="KAFKA-6082")
    stored = StoredRun.load(run(spec).directory, out=tmp_path)
    assert "the bug is fixed" not in "".join(stored.comparison_lines([run(stored.spec)]))
    verdict, meaning, *_ = stored.comparison_lines([run(replace(stored.spec, mutant=None))])
    assert verdict.startswith("the verdict reproduced 0 of 1 times: violated")
    assert "the bug is fixed" in meaning


def test_another_leader_is_reported_with_its_selector(stored: StoredRun, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys.modules[MODULE], "pick", max)
    difference, cause = differences(stored)
    election = r"\(offline election, selector moody\)"
    assert re.search(
        rf"orders-\d at [\d.]+ s has leader 3 {election}; in the original: leader 0 {election}", difference
    )
    assert "a plugin is not deterministic" in cause
    assert cause.endswith(f"Check with: kcontroller plugins check moody --plugin {MODULE} --option mood=1")


def test_another_selector_explains_a_difference(stored: StoredRun) -> None:
    difference, cause = differences(stored, selectors={})
    assert "the first leader that differs" in difference
    assert cause.endswith("the runs may differ, because of a change in the choice of selectors")


def test_another_version_explains_a_difference(stored: StoredRun, monkeypatch: pytest.MonkeyPatch) -> None:
    edit(stored.path / "run.json", r'"schema": \d+', '"schema": 2')
    monkeypatch.setattr(sys.modules[MODULE], "pick", max)
    assert differences(stored)[1].endswith("the runs may differ, because of a change in the version of kcontroller")


def test_other_events_are_compared_only_within_a_version(stored: StoredRun) -> None:
    edit(stored.path / "history/zookeeper.jsonl", r'"cxid":\d+', '"cxid":999')
    difference, _ = differences(stored)
    assert re.search(r"the first event that differs: zk\.txn .* has cxid \d+; in the original: 999", difference)
    edit(stored.path / "run.json", r'"kcontroller": "', '"kcontroller": "0.')
    assert differences(stored) == []


def test_another_verdict_names_the_version_even_if_no_event_differs(stored):
    edit(stored.path / "run.json", r'"kcontroller": "', '"kcontroller": "0.')
    replayed = replace(run(stored.spec), verdict=Outcome.VIOLATED)

    verdict, cause = stored.comparison_lines([replayed])

    assert verdict == "the verdict reproduced 0 of 1 times: held"
    assert cause.endswith("because of a change in the version of kcontroller or Python")


def test_an_unfinished_original_explains_a_difference(stored: StoredRun, monkeypatch: pytest.MonkeyPatch) -> None:
    file = stored.path / "history/engine.jsonl"
    file.write_text("".join(x for x in file.read_text().splitlines(True) if json.loads(x)["kind"] != "zk.tree"))
    monkeypatch.setattr(sys.modules[MODULE], "pick", max)
    assert differences(stored)[1].endswith("the original did not finish, so the runs may differ")


def test_a_damaged_history_is_not_compared(stored: StoredRun) -> None:
    edit(stored.path / "history/zookeeper.jsonl", r"\{", "[")
    assert differences(stored) == []


def test_gc_thresholds_change_only_during_a_simulation(stored: StoredRun) -> None:
    before = gc.get_threshold()
    for _ in InProcessExecutor().run([stored.spec]):
        assert gc.get_threshold() == before != GC_THRESHOLDS
    assert sys.modules[MODULE].thresholds == GC_THRESHOLDS
