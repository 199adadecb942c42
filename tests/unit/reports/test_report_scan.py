"""Finding run directories and reporting damage, without Spark."""

from pathlib import Path

import pytest

from kcontroller_reports.inputs.scan import find_runs
from pytest_kcontroller.errors import UsageError

EVENT = '{"writer":"engine","seq":0,"t_us":5,"kind":"run.started"}\n'


def run_with(root: Path, **history: str) -> Path:
    folder = root / "run" / "history"
    folder.mkdir(parents=True)
    (root / "run" / "run.json").write_text("{}")
    for name, content in history.items():
        (folder / f"{name}.jsonl").write_text(content)
    return folder


def test_reports_incomplete_last_line(tmp_path: Path) -> None:
    history = run_with(tmp_path, engine=EVENT, node=f'{EVENT}{{"se')
    found = find_runs([tmp_path])
    assert len(found.places) == 1
    (remark,) = found.remarks
    why = "its writer was killed, or is still writing"
    assert remark == f"{history / 'node.jsonl'}:2: the last line is incomplete ({why}); ignored"


@pytest.mark.parametrize(
    ("invalid", "what"),
    [
        *((line, "is not a history event") for line in ("[1,2]", "", "null", "\ud7ff", '{"seq":0}{"seq":1}')),
        (
            '{"writer":"a","seq":0,"t_us":"late","kind":"x"}',
            'invalid history event: `t_us` must be an integer, not "late"',
        ),
        ('{"seq":0,"t_us":1}', "invalid history event: `writer` is missing"),
        ('{"writer":"a","seq":0,"t_us":1,"kind":"run.failed"}', "invalid run.failed event: `error` is missing"),
    ],
)
def test_reports_invalid_line_with_file_and_number(tmp_path: Path, invalid: str, what: str) -> None:
    history = run_with(tmp_path, engine=f"{EVENT}{invalid}\n{EVENT}{invalid}\n")
    assert find_runs([tmp_path]).remarks == (f"{history / 'engine.jsonl'}:2: {what} (and 1 more invalid line)",)


def test_accepts_any_key_order_and_spacing(tmp_path: Path) -> None:
    run_with(tmp_path, engine='{"kind": "x", "t_us": 5, "seq": 0, "writer": "a\\u00e9"}\n')
    assert find_runs([tmp_path]).remarks == ()


def test_reports_missing_history(tmp_path: Path) -> None:
    history = run_with(tmp_path)
    (remark,) = find_runs([tmp_path]).remarks
    assert remark.startswith(f"{history}: there are no history files")


def test_run_with_unreadable_file_still_counts(tmp_path: Path) -> None:
    history = run_with(tmp_path, engine=EVENT)
    (history / "node-1.jsonl").mkdir()
    (place,) = find_runs([tmp_path]).places
    assert place.read_error == "history/node-1.jsonl cannot be read (Is a directory)"


@pytest.mark.parametrize(
    ("name", "why"), [("missing", "there is no such directory"), ("file", "this is not a directory")]
)
def test_rejects_path_that_is_not_a_directory(tmp_path: Path, name: str, why: str) -> None:
    run_with(tmp_path, engine=EVENT)
    (tmp_path / "file").touch()
    with pytest.raises(UsageError, match=why):
        find_runs([tmp_path / "run", tmp_path / name])


def test_follows_links_and_counts_each_run_once(tmp_path: Path) -> None:
    top, elsewhere = tmp_path / "all" / "runs", tmp_path / "elsewhere"
    for folder in (top / "here", elsewhere, tmp_path / "all" / "beside"):
        run_with(folder, engine=EVENT)
    (top / "a-latest").symlink_to(top / "here" / "run")
    (top / "shard").symlink_to(elsewhere)
    (elsewhere / "loop").symlink_to(elsewhere)
    (top / "up").symlink_to("..")  # siblings of the given directory must not be included
    found = find_runs([top])
    assert [place.shown for place in found.places] == [str(top / "here/run"), str(top / "shard/run")]
    assert found.remarks == ()


@pytest.mark.parametrize(
    ("line", "if_held", "otherwise"),
    [
        ("garbage\n", 1, 1),
        ("\n", 1, 1),
        ('{"writer":"engine","se', 1, 1),
        ('{"writer":"engine","se\n' + EVENT, 1, 1),
        ('{"writer":"a","seq":0,"t_us":1,"kind":"run.failed"}\n', 0, 1),
    ],
)
def test_fields_are_checked_only_if_the_run_did_not_hold(
    tmp_path: Path, line: str, if_held: int, otherwise: int
) -> None:
    history = run_with(tmp_path, engine=EVENT + line)
    assert len(find_runs([tmp_path]).remarks) == otherwise
    (history.parent / "verdicts.json").write_text('{"overall":"held","unexpected":"held","ended":true}')
    assert len(find_runs([tmp_path]).remarks) == if_held


def test_only_a_summary_whose_name_starts_with_a_dot_is_skipped(tmp_path: Path) -> None:
    hidden, *others = (tmp_path / f"{name}.runs.jsonl.gz" for name in ("._a", "12:00", "_a"))
    for file in (hidden, *others):
        file.touch()
    found = find_runs([tmp_path])
    assert found.remarks == (f"{hidden}: its name starts with a dot; skipped",)
    assert found.summaries == tuple(others)
