"""An interrupted or failed `kcontroller report` leaves no processes or directories, and still prints its `--json`
document.
"""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import jsonschema
import psutil
import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.infra.supervision.processes import VARIABLE
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

pytestmark = pytest.mark.jvm

CAMPAIGN = """
[campaign]
name = "short"
duration_s = 1

[[topics]]
name = "t"
partitions = 1
replication_factor = 1

[thresholds]
faults_applied = 0
operations_ok = 0
"""
SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
PROGRAM = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"


def jvm_environment(process: psutil.Process) -> dict[str, str] | None:
    """Returns the environment of Spark's JVM or its launcher. It is empty while that process starts or exits."""
    for child in process.children(recursive=True):
        try:
            if child.name() == "java" and "org.apache.spark.deploy.SparkSubmit" in child.cmdline():
                return child.environ()
        except psutil.Error:
            continue
    return None


def report_command(folder: Path) -> list[str]:
    """Creates one run and returns the command that reports it."""
    (folder / "short.toml").write_text(CAMPAIGN)
    main(["campaign", "run", str(folder / "short.toml"), "--backend", "sim", "--out", str(folder / "runs")])
    return [sys.executable, "-c", PROGRAM, "report", str(folder / "runs"), "-o", str(folder / "out"), "--json"]


def check_document(output: bytes, status: int, runs: int = 1) -> None:
    """Checks the `--json` output for a report that was not written."""
    document = json.loads(output)
    jsonschema.validate(document, SCHEMA)
    assert (document["status"], document["runs"], document["files"]) == (status, runs, {})


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, exhaustive(signal.SIGTERM), exhaustive(signal.SIGKILL)])
def test_signal_leaves_nothing_behind(number: signal.Signals, tmp_path: Path) -> None:
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    env = {**os.environ, "TMPDIR": str(temporary)}
    with subprocess.Popen(
        report_command(tmp_path), env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE
    ) as reporting:
        process = psutil.Process(reporting.pid)
        environment = wait_until(lambda: jvm_environment(process), process=reporting)
        assert VARIABLE in environment, "`kcontroller gc` must be able to find it"
        children = process.children(recursive=True)
        reporting.send_signal(number)
        output, stderr = reporting.communicate(timeout=scaled(60))
    if number == signal.SIGKILL:
        assert (reporting.returncode, output) == (-number, b""), stderr
    else:
        assert reporting.returncode == 130, stderr
        check_document(output, 130)
    _, alive = psutil.wait_procs(children, timeout=scaled(30))
    assert not alive
    assert list(temporary.iterdir()) == []


WAITING = """
import os, sys, threading
from kcontroller_reports import report
from pytest_kcontroller.cli import main

def signal_during_call():
    with open(os.environ["FIFO"], "w"):  # returns once the JVM has opened it, so the main thread is in a Spark call
        os.kill(os.getpid(), int(os.environ["NUMBER"]))
        threading.Event().wait()

def write_report(spark, *_, **__):
    threading.Thread(target=signal_during_call, daemon=True).start()
    spark._jvm.java.nio.file.Files.readAllBytes(spark._jvm.java.io.File(os.environ["FIFO"]).toPath())

report.write_report = write_report
sys.exit(main())
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("number", [signal.SIGINT, exhaustive(signal.SIGTERM)])
def test_interrupt_during_spark_call_prints_one_line(number: signal.Signals, tmp_path: Path) -> None:
    os.mkfifo(fifo := tmp_path / "fifo")
    argv = [WAITING if word == PROGRAM else word for word in report_command(tmp_path)]
    env = {**os.environ, "FIFO": str(fifo), "NUMBER": str(number.value)}
    done = subprocess.run(argv, env=env, capture_output=True, timeout=scaled(240), check=False)
    output = [line for line in done.stderr.decode().splitlines() if not line.startswith("...")]
    assert (done.returncode, output) == (130, ["kcontroller: interrupted"])
    check_document(done.stdout, 130)


@pytest.mark.slow
def test_prints_json_if_spark_cannot_start(tmp_path: Path) -> None:
    (java := tmp_path / "java").write_text("#!/bin/sh\necho no virtual machine >&2\nexit 1\n")
    java.chmod(0o755)
    env = {**os.environ, "KCONTROLLER_JAVA": str(java)}
    done = subprocess.run(report_command(tmp_path), env=env, capture_output=True, check=False)
    assert done.returncode == 6
    assert b"Java was found but does not run" in done.stderr
    check_document(done.stdout, 6)


SCANNING = f"""
import threading
from kcontroller_reports.inputs import scan

scan.preview = lambda _: threading.Event().wait()
{PROGRAM}
"""


@pytest.mark.exhaustive
def test_prints_json_if_interrupted_during_scan(tmp_path: Path) -> None:
    argv = [sys.executable, "-c", SCANNING, "report", str(tmp_path), "-o", str(tmp_path / "out"), "--json"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as reporting:
        assert reporting.stderr is not None
        assert reporting.stderr.readline() == b"... looking for runs\n"
        reporting.send_signal(signal.SIGINT)
        output, stderr = reporting.communicate(timeout=scaled(60))
    assert reporting.returncode == 130, stderr
    check_document(output, 130, runs=0)
