"""Permissions on a report's input and output directories, and the replacement of an older report."""

import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from kcontroller_reports import destination
from kcontroller_reports.destination import _replace, check_output
from kcontroller_reports.inputs.scan import find_runs
from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller.errors import KControllerError, UsageError
from tests.tools.summaries import RUN, json_of, junit_of, summary

PARTS = ("junit.xml", "report.html", "report.md", "summary.json")
NOBODY = 65534


@pytest.fixture
def place() -> Iterator[Path]:
    """A directory owned by an unprivileged user, as whom the test runs, because root bypasses permissions."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:  # TMPDIR may be closed to others
        root = os.geteuid() == 0
        if root:
            os.chown(folder, NOBODY, -1)
            os.setresuid(NOBODY, NOBODY, 0)
        try:
            yield Path(folder)
        finally:
            if root:
                os.setresuid(0, 0, 0)
            for path, _, _ in os.walk(folder):
                Path(path).chmod(0o700)


def closed(folder: Path, mode: int = 0) -> Path:
    folder.chmod(mode)
    return folder


def run_in(folder: Path) -> Path:
    (folder / "run" / "history").mkdir(parents=True)
    (folder / "run" / "run.json").touch()
    return folder / "run"


# --- input ---


def test_rejects_unreadable_directory(place: Path) -> None:
    run_in(place / "runs")
    closed(place / "runs")
    for given in (place / "runs", place / "runs" / "run"):
        with pytest.raises(UsageError, match=r"this directory cannot be read \(Permission denied\)") as raised:
            find_runs([given])
        assert raised.value.where == str(given)


@pytest.mark.parametrize("mode", [0o000, 0o400])
def test_skips_unreadable_subdirectory_with_remark(place: Path, mode: int) -> None:
    run_in(place / "runs")
    run_in(place / "runs" / "closed" / "more")
    folder = closed(place / "runs" / "closed", mode)
    found = find_runs([place / "runs"])
    assert [Path(one.shown).name for one in found.places] == ["run"]
    left_out = folder if mode == 0 else folder / "more"
    assert f"{left_out}: cannot be read (Permission denied); skipped" in found.remarks


@pytest.mark.parametrize("mode", [0o000, 0o300])
def test_unreadable_history_is_not_reported_as_missing(place: Path, mode: int) -> None:
    closed(run_in(place) / "history", mode)
    found = find_runs([place])
    assert [one.read_error for one in found.places] == ["history cannot be read (Permission denied)"]
    assert found.remarks == ()


def test_inaccessible_part_of_a_store_is_not_taken_for_missing(place):
    (place / "store" / "runs").mkdir(parents=True)
    closed(place / "store")
    with pytest.raises(KControllerError, match="Permission denied"):
        Location.of(place / "store" / "runs").exists()
    assert not Location.of(place / "other" / "runs").exists()


# --- output ---


@pytest.mark.parametrize(
    ("name", "mode", "why"),
    [
        ("out/report", 0o000, "cannot list this directory"),
        ("out", 0o300, "cannot list this directory"),
        ("out", 0o500, "cannot write to this directory"),
        ("out/report", 0o500, "cannot write to this directory"),
    ],
)
def test_rejects_output_without_permission(place: Path, name: str, mode: int, why: str) -> None:
    (place / "out").mkdir(mode=mode)
    with pytest.raises(UsageError, match=rf"{why} \(Permission denied\)"):
        check_output(place / name)


def test_rejects_older_report_with_unwritable_tables(place: Path) -> None:
    (place / "tables").mkdir(mode=0o500)
    with pytest.raises(UsageError, match="tables: no permission to replace this part of the older report"):
        check_output(place)


def test_accepts_writable_directory_in_read_only_parent(place: Path) -> None:
    (place / "theirs" / "report").mkdir(parents=True)
    closed(place / "theirs", 0o500)
    check_output(place / "theirs" / "report")


def test_accepts_directory_link_but_not_dangling_link(tmp_path: Path) -> None:
    (tmp_path / "real").mkdir()
    (tmp_path / "link").symlink_to("real")
    check_output(tmp_path / "link")
    (tmp_path / "real").rmdir()
    with pytest.raises(UsageError, match="link: not a directory or a link to one"):
        check_output(tmp_path / "link")


# --- replacing an older report ---

OWN = {
    "report.html": (Path(destination.__file__).parent / "templates/head.html.j2").read_text(),
    "report.md": "# smoke",
    "junit.xml": junit_of([RUN]).decode(),
    "summary.json": json_of([RUN], summary()),
    "tables/runs.parquet": "",
    "campaigns-to-repeat/0123456789.toml": "",
}
FOREIGN = {
    "report.html": "<!doctype html><title>pytest-html</title>",
    "junit.xml": '<testsuites name="pytest tests"><testsuite name="pytest"/></testsuites>',
    "summary.json": '{"passed": 1}',
    "tables/notes.csv": "",
    "tables/sales.parquet": "",
    "campaigns-to-repeat/mine.toml": "",
}


def write_files(folder: Path, contents: dict[str, str]) -> None:
    for name, text in contents.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.parametrize("name", FOREIGN)
def test_refuses_another_tools_file_in_an_older_report(tmp_path: Path, name: str) -> None:
    write_files(tmp_path, OWN)
    check_output(tmp_path)
    write_files(tmp_path, {name: FOREIGN[name]})
    with pytest.raises(UsageError, match=rf"not part of a report \(.*{name}"):
        check_output(tmp_path)


@pytest.mark.parametrize("moved", OWN)
def test_accepts_an_older_report_from_which_a_file_was_moved(tmp_path: Path, moved: str) -> None:
    write_files(tmp_path, {name: text for name, text in OWN.items() if name != moved})
    assert list(destination._foreign_files(Location.of(tmp_path))) == []


@pytest.mark.parametrize("name", [*FOREIGN, "report.md", "tables", "tables/runs.parquet"])
def test_refuses_a_file_that_only_has_the_name_of_a_part(tmp_path: Path, name: str) -> None:
    write_files(tmp_path, {name: FOREIGN.get(name, "mine")})
    with pytest.raises(UsageError, match=rf"not part of a report \({name}\)"):
        check_output(tmp_path)


def fake_report(folder: Path, text: str) -> Path:
    (folder / "tables").mkdir(parents=True)
    for name in (*PARTS, "tables/runs.parquet"):
        (folder / name).write_text(text)
    return folder


def texts(folder: Path) -> set[str]:
    return {(folder / name).read_text() for name in (*PARTS, "tables/runs.parquet")}


@pytest.mark.parametrize("moved", [False, True])
@pytest.mark.parametrize("step", range(10))
def test_interrupt_at_any_step_keeps_older_report(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: int, moved: bool
) -> None:
    out, new = fake_report(tmp_path / "out", "older"), fake_report(tmp_path / "out" / ".new", "newer")
    rename, done = Path.rename, list[Path]()

    def interrupted(self: Path, target: Path) -> Path:
        done.append(target)
        if len(done) == step + 1:
            if moved:
                rename(self, target)
            raise KeyboardInterrupt
        return rename(self, target)

    monkeypatch.setattr(Path, "rename", interrupted)
    with pytest.raises(KeyboardInterrupt):
        _replace(*map(Location.of, (out, new, tmp_path / "out" / ".older")))
    assert texts(out) == {"older"}


def test_failed_replacement_keeps_older_report(tmp_path: Path) -> None:
    out, new = fake_report(tmp_path / "out", "older"), fake_report(tmp_path / "out" / ".new", "newer")
    (new / "report.md").unlink()
    with pytest.raises(UsageError, match=r"out/report\.md: cannot move"):
        _replace(*map(Location.of, (out, new, tmp_path / "out" / ".older")))
    assert texts(out) == {"older"}


def test_moves_report_into_new_directory(tmp_path: Path) -> None:
    out, new = tmp_path / "out", fake_report(tmp_path / "new", "newer")
    _replace(*map(Location.of, (out, new, tmp_path / "older")))
    assert (texts(out), new.exists()) == ({"newer"}, False)
