"""Locations, and the options of `kcontroller report` that are rejected before Spark starts."""

import socket
from pathlib import Path

import pytest

from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller.cli import main
from tests.tools.stored_runs import DATA

RUNS = str(DATA / "schema-3")


@pytest.mark.parametrize(
    ("text", "shown", "is_local"),
    [
        ("runs/", "runs", True),
        ("12:00/*", "12:00/*", True),
        ("./a://x", "a:/x", True),
        ("hdfs:/a", "hdfs:///a", False),
        ("file:/a", "/a", True),
        ("file:///a b", "/a b", True),
        ("HDFS://name:8020/a/", "hdfs://name:8020/a", False),
        ("hdfs:///a", "hdfs:///a", False),
        ("s3a://bucket", "s3a://bucket/", False),
        ("abfs://container@account/a@b", "abfs://container@account/a@b", False),
    ],
)
def test_location_is_a_path_or_a_url(text: str, shown: str, is_local: bool) -> None:
    at = Location.of(text)
    assert (str(at), at.local is not None) == (shown, is_local)
    assert ((at / "x").name, (at / "x").parent, Location.of(shown)) == ("x", at, at)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ([], "no runs were given"),
        ([RUNS, "--all"], "--all: there is no store"),
        (["--store", "missing"], "missing: there is no such store"),
        ([RUNS, "--store", "report/store"], "the store and the report overlap"),
        ([RUNS, "--store", "."], "the store and the report overlap"),
        (["missing", "nothing:///runs"], "missing: there is no such directory"),
        (["nothing://key:SECRET@bucket/runs"], "this URL has a password"),
        ([RUNS, "-o", "nothing://key:SEC/RET@bucket"], "this URL has a password"),
        ([RUNS, "--store", "nothing:///store?sig=SECRET"], "this URL has a password, a query"),
        ([RUNS, "--conf", "fs.s3a.secret.key=SECRET"], "--conf: setting 1 is not KEY=VALUE"),
        ([RUNS, "--conf", "spark.kcontroller.executorTimeoutSeconds=nan"], "not a positive number of seconds"),
        ([RUNS, "--master", ""], "--master: the URL is empty"),
        ([RUNS, "--master", "local[0]"], "not a Spark master URL"),
        ([RUNS, "--master", "spark://no-port"], "not a Spark master URL"),
    ],
)
def test_invalid_option_exits_2(
    options: list[str],
    message: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["report", *options]) == 2
    error = capsys.readouterr().err
    assert message in error
    assert "SEC" not in error
    assert not list(tmp_path.iterdir())


def test_unreachable_master_exits_6(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with socket.socket() as reserved:  # bound but not listening, so the connection is refused
        reserved.bind(("127.0.0.1", 0))
        master = f"spark://127.0.0.1:{reserved.getsockname()[1]}"
        assert main(["report", RUNS, "-o", str(tmp_path / "report"), "--master", master]) == 6
    assert f"{master}: cannot connect to the Spark master (Connection refused)" in capsys.readouterr().err
