"""Every test has a timeout, and tests poll only through tests/tools/waiting.py."""

import ast
import asyncio
import subprocess
import sys

import pytest
from rules import ROOT, sources

from tests.tools.waiting import wait_until, wait_until_async

OWN_LOOPS = {
    "tests/tools/waiting.py",
    "tests/integration/infra/test_deadline.py",  # it waits for time itself
    "tests/tools/zookeeper_programs.py",  # its polls are part of the recorded programs
}


def polling_loops(source):
    """Returns the lines of `while` loops that sleep and can end. `sleep(0)` only yields to other tasks."""
    return [
        loop.lineno
        for loop in ast.walk(ast.parse(source))
        if isinstance(loop, ast.While)
        and (ast.unparse(loop.test) != "True" or any(isinstance(n, ast.Break | ast.Return) for n in ast.walk(loop)))
        and any(
            isinstance(call, ast.Call)
            and ast.unparse(call.func) in ("time.sleep", "asyncio.sleep")
            and ast.unparse(call.args[0]) != "0"
            for call in ast.walk(loop)
        )
    ]


def test_no_test_has_its_own_polling_loop():
    tests = {name: text for name, text in sources(ROOT / "tests").items() if not name.startswith("tests/data/")}
    assert {name for name, text in tests.items() if "sleep" in text and polling_loops(text)} == OWN_LOOPS


def test_a_test_without_a_marker_has_a_timeout(request):
    assert request.config.option.timeout > 0


def test_a_wait_returns_the_first_true_result():
    results = iter([None, 0, "found", "later"])
    assert wait_until(lambda: next(results)) == "found"

    async def poll():
        return next(results)

    assert asyncio.run(wait_until_async(poll)) == "later"


def test_a_wait_that_times_out_shows_the_last_state():
    with pytest.raises(pytest.fail.Exception, match=r"timed out after 0 s: \['node-1'\]"):
        wait_until(lambda: False, lambda: ["node-1"], timeout_s=0)


def test_a_wait_ends_when_the_process_exits():
    process = subprocess.Popen([sys.executable, "-S", "-c", "raise SystemExit('no port')"], stderr=subprocess.PIPE)
    with pytest.raises(pytest.fail.Exception, match=r"exited with status 1 .*no port"):
        wait_until(lambda: False, process=process)
