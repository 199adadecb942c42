"""The fork servers of tests/tools/programs.py."""

import os
from concurrent.futures import ThreadPoolExecutor

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller


def test_concurrent_runs_get_their_own_results(tmp_path):
    """The first run waits on a FIFO, so it cannot end before the second one has."""
    assert run_kcontroller("--help").returncode == 0
    (tmp_path / "waiting.py").write_text("open('fifo').read()\nraise RuntimeError('released')\n")
    os.mkfifo(fifo := tmp_path / "fifo")
    with ThreadPoolExecutor() as pool:
        first = pool.submit(run_kcontroller, "mutants", "--plugin", "waiting", cwd=tmp_path, timeout=scaled(60))
        with fifo.open("w"):
            second = run_kcontroller("--help", timeout=scaled(30))
    assert (second.returncode, first.result().returncode) == (0, 2)
    assert "released" in first.result().stderr
