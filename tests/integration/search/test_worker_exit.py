"""No worker outlives an interrupted or killed parent. These tests run on all systems."""

import json
import subprocess
import sys
from contextlib import suppress

import psutil
import pytest

from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

pytestmark = pytest.mark.slow

PLUGIN = """
import os, pathlib, subprocess, sys, time
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.hookspecs import hookimpl

def hang():
    child = subprocess.Popen([sys.executable, "-S", "-c", "import time; time.sleep(600)"])
    pathlib.Path("partial").write_text(f"{os.getpid()} {child.pid}")
    os.rename("partial", "pids")
    while os.environ["HANG"] == "sleep":
        time.sleep(0.1)
    sum(range(10**15))

class Hangs(OfflineSelector):
    def select(self, partition, reason):
        hang()

@dataclass(frozen=True, kw_only=True)
class Hang(Fault):
    kind = "hang"

    def declared_effects(self):
        return []

    async def inject(self, on):
        hang()

    async def observe(self, on):
        return {}

@hookimpl
def kcontroller_faults():
    return [Hang]
"""
CTRL_C_ON_REQUEST = """
import os, signal, threading, time
from pytest_kcontroller.runtime.process_tree import interrupt_main_thread

def press_ctrl_c():
    while not os.path.exists("ctrl-c"):
        time.sleep(0.02)
    interrupt_main_thread()

signal.signal(signal.SIGINT, signal.default_int_handler)
threading.Thread(target=press_ctrl_c, daemon=True).start()
with open("parent", "w") as file:
    file.write(str(os.getpid()))
"""
CONTRACT = """
from hangs import Hangs
from pytest_kcontroller.testing.checking import check
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.selector_rules import SelectorRules
check(Recipe.of(Hangs, {}), SelectorRules.of(Hangs, ["offline"], where=""), 600)
"""
SEARCH = """
from kcontroller_chaos import search
campaign = '''
campaign = { name = "tiny", duration_s = 1 }
cluster = { nodes = 1 }
topics = [{ name = "t" }]
faults = [{ kind = "hang", at_s = 0.5 }]
'''
search.run(search.RunSpec(campaign=campaign, backend="sim", plugins=("hangs",)))
"""


def is_gone(process):
    with suppress(psutil.NoSuchProcess):
        return not process.is_running() or process.status() == psutil.STATUS_ZOMBIE
    return True


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Starts a parent, and returns it with the worker and the plugin's child once the plugin hangs."""
    started = []

    def start(program, hang):
        monkeypatch.setenv("HANG", hang)
        (tmp_path / "hangs.py").write_text(PLUGIN)
        parent = subprocess.Popen([sys.executable, "-c", CTRL_C_ON_REQUEST + program], cwd=tmp_path)
        started.append(parent)
        wait_until((tmp_path / "pids").exists, "the plugin hangs", process=parent, timeout_s=60)
        return parent, [psutil.Process(int(pid)) for pid in (tmp_path / "pids").read_text().split()]

    yield start
    for parent in started:
        parent.kill()
        parent.wait()


@pytest.mark.parametrize("program", [exhaustive(CONTRACT), SEARCH], ids=["contract", "search"])
def test_a_killed_parent_leaves_no_process_even_if_the_plugin_keeps_the_gil(program, start, tmp_path):
    _, processes = start(program, "gil")
    psutil.Process(int((tmp_path / "parent").read_text())).kill()  # not a launcher, which would take its tree along
    wait_until(lambda: all(map(is_gone, processes)), "the worker and its child exit")


@pytest.mark.parametrize(
    ("program", "verdicts"), [(CONTRACT, []), exhaustive(SEARCH, ["unknown"])], ids=["contract", "search"]
)
def test_ctrl_c_leaves_no_process_and_keeps_the_run(program, verdicts, start, tmp_path):
    parent, processes = start(program, "sleep")
    (tmp_path / "ctrl-c").touch()
    wait_until(lambda: parent.poll() is not None, "the parent exits")
    wait_until(lambda: all(map(is_gone, processes)), "the worker and its child exit")
    assert [json.loads(path.read_bytes())["verdict"] for path in tmp_path.rglob("run.json")] == verdicts
