"""A real service that keeps crashing under `respawn = true`."""

from pathlib import Path

import pytest

from tests.tools.campaign_command import campaign, only_run, verdicts

pytestmark = pytest.mark.slow

CRASHES = """\
import os, sys, time
from kazoo.client import KazooClient
KazooClient(sys.argv[1], timeout=3).start()
time.sleep(1.5)
os._exit(3)
"""
FILE = """\
[campaign]
name = "loop"
duration_s = 7
[cluster]
nodes = 1
session_timeout_ms = 3000
[system]
command = "{python} crashes.py {zk}"
respawn = true
[[faults]]
kind = "pause"
target = "node:0"
at_s = 0
duration_s = 0.1
[thresholds]
max_unexplained_respawns = 0
"""


@pytest.mark.exhaustive
def test_a_crash_loop_is_reported_without_verbose_and_exceeds_a_limit(tmp_path: Path) -> None:
    (tmp_path / "crashes.py").write_text(CRASHES)
    (tmp_path / "loop.toml").write_text(FILE)
    done = campaign("loop.toml", out=tmp_path / "runs")
    assert done.returncode == 1, done.stdout + done.stderr
    assert "node 0 exited by itself and was restarted " in done.stdout
    assert "(exit status 3); no fault explains " in done.stdout
    assert "max_unexplained_respawns: unexplained_respawns is " in done.stdout
    value = verdicts(only_run(tmp_path / "runs"))
    assert value["figures"]["respawns"] == len(value["respawns"])
    assert value["respawns"][-1]["fault"] is None
