"""A signal stops `kcontroller doctor` and its downloader."""

import os
import signal
import subprocess
import sys

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive

MAIN = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"


@pytest.mark.slow
@pytest.mark.parametrize("number", [exhaustive(signal.SIGINT), signal.SIGTERM])
def test_signal_stops_a_download(number, tmp_path):
    os.mkfifo(alive := tmp_path / "alive")
    (tmp_path / "mvn").write_text(
        f"#!/bin/sh\ncase \"$*\" in -v|*--version*) exit;; esac\nexec sleep 600 > '{alive}'\n"
    )
    (tmp_path / "mvn").chmod(0o755)
    env = {key: value for key, value in os.environ.items() if not key.startswith("KCONTROLLER_")}
    env |= {
        "PATH": f"{tmp_path}:{env['PATH']}",
        "KCONTROLLER_KAFKA_CACHE": str(tmp_path / "cache"),
        "DOCKER_HOST": f"unix://{tmp_path}/no-engine.sock",
    }
    with subprocess.Popen([sys.executable, "-c", MAIN, "doctor", "--kafka", "2.8.2"], env=env) as doctor:
        try:
            with alive.open() as downloader:  # opens when the downloader starts, and ends when it exits
                doctor.send_signal(number)
                assert doctor.wait(scaled(30)) == 130
                assert downloader.read() == ""
        finally:
            doctor.kill()
