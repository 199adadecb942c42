"""Spark's errors become one-line environment failures."""

import os
import shutil
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest
from py4j.clientserver import ClientServerConnection, JavaParameters, PythonParameters  # type: ignore[import-untyped]
from py4j.java_gateway import GatewayProperty  # type: ignore[import-untyped]
from py4j.protocol import Py4JError  # type: ignore[import-untyped]

from kcontroller_reports.spark.session import _check_free_space, _quiet_py4j, _translate_spark_errors, spark_session
from pytest_kcontroller.errors import EnvironmentFailure, UsageError


class GoneError(Py4JError):  # type: ignore[misc]
    """Like Py4JJavaError, whose `str()` calls the JVM."""

    def __str__(self) -> str:
        raise ConnectionRefusedError("the JVM is gone")


@pytest.mark.parametrize(
    "failed", [GoneError("x"), Py4JError("An error occurred\nat Java"), ConnectionResetError("reset")]
)
def test_spark_error_is_environment_failure(tmp_path: Path, failed: Exception) -> None:
    (tmp_path / "spark.log").write_text("java.lang.OutOfMemoryError\n")
    with (
        pytest.raises(EnvironmentFailure, match="Spark failed: ") as raised,
        _translate_spark_errors(tmp_path / "spark.log"),
    ):
        raise failed
    assert (raised.value.exit_status, "OutOfMemoryError" in str(raised.value)) == (6, True)
    assert "at Java" not in raised.value.what


def test_other_errors_pass_through(tmp_path: Path) -> None:
    with pytest.raises(UsageError), _translate_spark_errors(tmp_path / "spark.log"):
        raise UsageError("x")


def test_rejects_too_little_temporary_space(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    _check_free_space(tmp_path)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=12 * 1024))
    with pytest.raises(EnvironmentFailure, match="Spark needs 64 MiB for temporary files, but only 12 KiB are free"):
        _check_free_space(tmp_path)


@pytest.mark.skipif(not hasattr(os, "ST_NOEXEC"), reason="only Linux reports noexec")
def test_rejects_a_temporary_directory_mounted_with_noexec(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pyspark.SparkContext._active_spark_context", None)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=1 << 40))
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=os.ST_NOEXEC | os.ST_NOSUID))
    with pytest.raises(EnvironmentFailure, match=r"mounted with noexec\n  -> set TMPDIR"), spark_session():
        pass


@pytest.mark.parametrize(("debug", "traces"), [("0", 0), ("1", 1)])
def test_suppresses_py4j_traceback_of_failed_cancellation(
    debug: str, traces: int, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After Ctrl-C, py4j cancels the call in four writes, and the JVM sometimes hangs up before the last one."""
    monkeypatch.setenv("KCONTROLLER_DEBUG", debug)
    connection = ClientServerConnection(JavaParameters(), PythonParameters(), GatewayProperty(False, None), None, None)
    ours, theirs = socket.socketpair()
    theirs.close()
    connection.socket, connection.is_connected = ours, True
    with ours:
        with _quiet_py4j():
            connection.shutdown_socket(1, 2)
        assert caplog.text.count("Traceback") == traces
        connection.shutdown_socket(1, 2)
        assert caplog.text.count("Traceback") == traces + 1, "afterwards it logs as it did before"
