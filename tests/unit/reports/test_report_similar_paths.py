"""Inputs and stored writes whose names resemble each other stay apart, without Spark."""

import json
from datetime import timedelta

import pytest

from kcontroller_reports.inputs import walk
from kcontroller_reports.inputs.run_files import read_run
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.store.layout import ABANDONED_AFTER, Layout, new_write_id
from pytest_kcontroller.errors import UsageError


def add_run(folder):
    (folder / "history").mkdir(parents=True)
    (folder / "run.json").write_text("{}")
    return folder


def found_in(*inputs):
    found, _ = walk.expand(inputs, 1000)
    return walk.distinct(found)


def test_link_to_a_sibling_with_a_longer_or_shorter_name_is_followed(tmp_path):
    runs = [add_run(tmp_path / name / "seed-1") for name in ("run", "runs", "runs-2")]
    (tmp_path / "runs/shorter").symlink_to(tmp_path / "run")
    (tmp_path / "runs/longer").symlink_to(tmp_path / "runs-2")
    assert {entry.path for entry in found_in(tmp_path / "runs")} == {str(run.resolve()) for run in runs}


def test_runs_with_one_name_in_two_inputs_both_count(tmp_path):
    for name in ("night-1", "night-10"):
        add_run(tmp_path / name / "smoke/seed-1")
    assert [entry.kind for entry in found_in(tmp_path / "night-1", tmp_path / "night-10")] == [walk.RUN, walk.RUN]


def test_every_summary_and_run_of_a_directory_is_found(tmp_path):
    add_run(tmp_path / "v1.2/seed-1")
    for name in ("shard-1.runs.jsonl.gz", "v1.2_shard.runs.jsonl.gz", "shard-2.runs.jsonl.gz.part"):
        (tmp_path / name).touch()
    assert [entry.kind for entry in found_in(tmp_path)] == [walk.SUMMARY, walk.RUN, walk.SUMMARY]


@pytest.mark.parametrize("file", ["run.json", "verdicts.json"])
def test_source_of_a_run_changes_with_either_file(tmp_path, file):
    add_run(tmp_path)
    (before,) = found_in(tmp_path)
    (tmp_path / file).write_text(json.dumps({"ended": True}))
    (after,) = found_in(tmp_path)
    assert before.source != after.source


def test_every_damaged_history_file_gets_a_remark(tmp_path):
    add_run(tmp_path)
    for name in ("node-1.2.jsonl", "node-10.jsonl", "notes.txt"):
        (tmp_path / "history" / name).write_text('{"cut')
    remarks = read_run("source", str(tmp_path), "shown").remarks
    files = [remark.partition(":")[0] for remark in remarks]
    assert files == ["shown/history/node-1.2.jsonl", "shown/history/node-10.jsonl"]


@pytest.fixture
def layout(tmp_path):
    return Layout.open(Location.of(tmp_path / "store"), create=True)


def stage(layout, *parts, age=timedelta()):
    """Stages a file for each (campaign, day), as Spark would, and returns the id of the write."""
    write_id = new_write_id(age)
    for number, (campaign, day) in enumerate(parts):
        folder = layout.staged_data(write_id) / f"partition_campaign={campaign}/partition_day={day}"
        folder.mkdirs()
        (folder / f"part-{number}.parquet").write_bytes(b"rows")
    return write_id


def test_commit_keeps_every_campaign_day_and_file(layout):
    parts = [("my.orders-1", "2026-01-01"), ("my.orders-1", "2026-01-02"), *[("my.orders-10", "2026-01-01")] * 2]
    files = [file for _ in range(2) for file in layout.commit(stage(layout, *parts))]
    assert len(set(files)) == 8
    assert sorted(layout.committed_files()) == sorted(files)
    assert {file.rpartition("/")[0] for file in files} == {f"rows/campaign={name}/day={day}" for name, day in parts}


def test_only_an_old_uncommitted_write_is_discarded(layout):
    part = ("smoke", "2026-01-01")
    hour = timedelta(hours=1)
    committed = stage(layout, part, age=ABANDONED_AFTER + hour)
    files = layout.commit(committed)
    layout.staged_data(committed).mkdirs()  # its writer was killed just after the commit
    stage(layout, part, age=ABANDONED_AFTER + hour)
    recent = stage(layout, part, age=ABANDONED_AFTER - hour)

    layout.discard_abandoned()

    assert [entry.name for entry in (layout.root / "staging").list()] == [recent]
    assert layout.committed_files() == files


def test_store_is_rejected_for_its_newest_format(layout):
    for number in (2, 10):
        (layout.root.parent / f"kcontroller-store-v{number}").mkdirs()
    with pytest.raises(UsageError, match="this store has format 10,"):
        Layout.open(layout.root.parent, create=False)
