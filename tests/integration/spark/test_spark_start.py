"""Spark starts in an unusual environment, or the command shows why not."""

import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from kcontroller_reports.spark.start_errors import START_TIMEOUT
from pytest_kcontroller.infra.timing import scaled
from tests.tools.run_inputs import stored_run
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

PROGRAM = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"
WITHOUT_NAME = ("unshare", "--user", "--map-user=54321", "--map-group=54321")


def report(folder: Path, conf: str, *prefix: str, **variables: str) -> subprocess.CompletedProcess[str]:
    stored_run(folder / "runs/held")
    command = [*prefix, sys.executable, "-c", PROGRAM, "report", "runs", "--conf", conf]
    env = {**os.environ, **variables}
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, timeout=scaled(240))


@pytest.mark.exhaustive
def test_starts_whatever_the_user_locale_home_and_java_options(tmp_path: Path) -> None:
    (folder := tmp_path / "é 日本").mkdir()
    zipfile.ZipFile(folder / "connector.jar", "w").close()
    has_namespaces = subprocess.run(["sh", "-c", " ".join([*WITHOUT_NAME, "true"])], check=False).returncode == 0

    done = report(
        folder, "spark.jars=connector.jar", *(WITHOUT_NAME if has_namespaces else ()),
        LC_ALL="C", HOME="missing", TMPDIR=str(folder), JAVA_TOOL_OPTIONS="-XX:+UseG1GC -Xms2g -Xlog:gc*",
        JDK_JAVA_OPTIONS="-XX:+UseZGC", _JAVA_OPTIONS="-XX:+UseParallelGC -Duser.language=ar",
    )  # fmt: skip

    assert done.returncode == 0, done.stderr
    assert (folder / "report/report.html").is_file()
    assert "[gc" not in done.stdout


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("conf", "expected"),
    [
        ("spark.driver.memory=1m", "Too small maximum heap"),  # on the JVM's standard output
        exhaustive("spark.driver.extraJavaOptions=--version", "exited with status 0"),
        exhaustive("spark.driver.memory=200m", "INVALID_DRIVER_MEMORY"),  # after the gateway has opened
        exhaustive(f"{START_TIMEOUT}=0.01", "did not start within 0.01 s"),
    ],
)
def test_failed_start_shows_its_cause(tmp_path: Path, conf: str, expected: str) -> None:
    done = report(tmp_path, conf, JAVA_TOOL_OPTIONS="-Dhttp.proxyPassword=secret")

    assert (done.returncode, done.stdout) == (6, ""), done.stderr
    assert expected in done.stderr
    assert not [text for text in ("needs Java", "secret", "threads still running") if text in done.stderr]
