"""A node is all of its processes, including one that double-forks and calls setsid."""

import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import psutil
import pytest

from kcontroller_chaos.campaign.file import load_campaign
from pytest_kcontroller import KSystem, KSystems
from pytest_kcontroller.errors import EnvironmentFailure, InvariantError, UsageError
from pytest_kcontroller.infra.supervision.processes import state_of
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

FAMILY = Path(__file__).parents[2] / "data" / "programs" / "family.py"
slow = pytest.mark.slow
pytestmark = pytest.mark.kcontroller(backends=["process"])


def start(kc_system: KSystems, mode: str, **more: Any) -> KSystem:
    command = [sys.executable, FAMILY, mode, "{zk}", "{id}", "{session_timeout_ms}"]
    return kc_system(command, nodes=1, ready="znode:/my/members/{id}", session_timeout_ms=3000, **more)


def pids(system: KSystem, role: str, count: int = 0) -> list[int]:
    """Returns the pids that node 0 has printed under this key, once there are `count` of them."""

    def printed() -> list[int]:
        return [message[role] for message in system.messages(0) if role in message]

    wait_until(lambda: len(printed()) >= count)
    return printed()


def states(*processes: int) -> list[str | None]:
    return [state_of(pid) for pid in processes]


@slow
def test_pause_stop_and_kill_reach_a_detached_process(kc_system: KSystems) -> None:
    system = start(kc_system, "foreground")
    (main,), (worker,) = pids(system, "main", 1), pids(system, "worker", 1)
    for _ in range(20):  # the worker forks meanwhile
        system.pause(0)
        assert set(states(main, worker, *(child.pid for child in psutil.Process(worker).children()))) - {None} == {"T"}
        system.resume(0)
        assert states(main, worker) == ["S", "S"]

    fault = system.chaos.inject("pause", target="node:0")
    fault.observed()
    os.kill(worker, signal.SIGCONT)
    with pytest.raises(EnvironmentFailure, match="node 0 was paused, but is running again"):
        fault.heal()

    system.wait_until_ready()
    system.stop(0)
    assert pids(system, "saved") == [worker], "the stop waits for the worker, which outlasts the main process"
    assert states(main, worker) == [None, None]

    system.restart(0)
    main, worker = pids(system, "main", 2)[-1], pids(system, "worker", 2)[-1]
    system.kill(0)
    assert states(main, worker) == [None, None]


@pytest.mark.exhaustive
@slow
def test_processes_that_outlive_the_main_process_stay_part_of_the_node(kc_system: KSystems) -> None:
    system = start(kc_system, "foreground")
    (main,), (worker,) = pids(system, "main", 1), pids(system, "worker", 1)
    with pytest.raises(UsageError, match="processes='first' is not valid"):
        system.kill(0, processes="first")  # type: ignore[arg-type]
    system.pause(0, processes="main")
    assert states(main, worker) == ["T", "S"]
    system.resume(0)

    system.kill(0, processes="main")
    assert (system.running, states(main, worker)) == ((), [None, "S"])
    os.kill(worker, signal.SIGUSR1)
    system.wait_for_message(0, poked=worker)
    system.restart(0)
    workers = pids(system, "worker", 2)
    system.pause(0)
    assert states(*workers) == ["T", "T"]
    system.resume(0)
    system.check()

    system.stop(0, processes="main")
    assert states(*workers) == ["S", "S"]
    system.kill(0)
    assert states(*workers) == [None, None]
    with pytest.raises(UsageError, match="not running"):
        system.kill(0)


@pytest.mark.exhaustive
def test_faults_on_the_main_process_spare_the_others_and_a_crash_does_not(kc_system: KSystems) -> None:
    system = start(kc_system, "foreground")
    (worker,) = pids(system, "worker", 1)
    for kind in ("pause", "kill", "graceful_stop", "restart"):
        with system.chaos.fault(kind, target="node:0", processes="main") as fault:
            assert "zxid" in fault.observed(), "the main process holds the session"
            assert states(worker) == ["S"]
        system.wait_until_ready()
    system.check()

    workers = pids(system, "worker", 4)
    assert set(states(*workers)) == {"S"}
    os.kill(pids(system, "main", 4)[-1], signal.SIGUSR1)  # it exits with status 0
    wait_until(lambda: not system.running)
    assert set(states(*workers)) == {None}
    assert [event["status"] for event in system.history.of("process.exited")] == [-9, -15, -15, 0]


@pytest.mark.exhaustive
@slow
def test_kill_mode_mixed_signals_the_main_process_and_kills_the_rest(kc_system: KSystems) -> None:
    system = start(kc_system, "foreground", kill_mode="mixed")
    (worker,) = pids(system, "worker", 1)
    system.stop(0)
    assert (states(worker), pids(system, "saved")) == ([None], [])


@pytest.mark.exhaustive
@slow
@pytest.mark.parametrize("mode", ["daemon", exhaustive("launcher")])
def test_a_command_that_daemonizes_runs_until_its_last_process_exits(kc_system: KSystems, mode: str) -> None:
    system = start(kc_system, mode)
    if mode == "launcher":
        (launcher,) = pids(system, "launched", 1)
        wait_until(lambda: not psutil.pid_exists(launcher))
    system.check()
    with pytest.raises(UsageError, match="node 0 has no main process, because its command daemonizes"):
        system.kill(0, processes="main")
    with system.chaos.fault("kill", target="node:0") as fault:
        assert fault.observed()["status"] == -9
    system.wait_until_ready()

    main, worker = pids(system, "main", 2)[-1], pids(system, "worker", 2)[-1]
    os.kill(worker, signal.SIGTERM)
    system.wait_for_message(0, saved=worker)
    system.check()
    os.kill(main, signal.SIGUSR1)
    wait_until(lambda: not system.running)
    with pytest.raises(InvariantError, match="nodes-stay-up"):
        system.check()


OWNER = """
import asyncio, pathlib, sys
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.supervision.tree import descendants

async def main():
    log, work = map(pathlib.Path, sys.argv[1:])
    child = await Supervised.start("node", ["sh", "-c", "setsid sleep 60 &"], log=log, cleanup=[work], stay=True)
    await child.wait_child()
    print(child.root_pid, *descendants(child.root_pid), flush=True)
    await child.wait()

asyncio.run(main())
"""


def test_processes_without_a_main_process_die_with_the_harness(tmp_path: Path) -> None:
    (work := tmp_path / "work").mkdir()
    with subprocess.Popen([sys.executable, "-c", OWNER, tmp_path / "log", work], stdout=subprocess.PIPE) as owner:
        try:
            assert owner.stdout is not None
            left = [int(pid) for pid in owner.stdout.readline().split()]
            assert states(*left) == ["S", "S"]
            processes = [psutil.Process(pid) for pid in left]
        finally:
            owner.kill()
    psutil.wait_procs(processes, timeout=scaled(10))
    assert states(*left) == [None, None]
    assert not work.exists()


def test_the_main_process_of_a_container_cannot_be_chosen(tmp_path: Path) -> None:
    (file := tmp_path / "mine.toml").write_text(
        '[campaign]\nname = "mine"\nduration_s = 5\n[system]\nimage = "mine"\ncommand = "serve {zk}"\n'
        '[[faults]]\nkind = "kill"\ntarget = "random"\nat_s = 1\nprocesses = "main"\n'
    )
    with pytest.raises(UsageError, match=r"`faults\.processes`.*not supported with `image`"):
        load_campaign(file)


TWO_CLIENTS = """
import sys, threading, kazoo.client as k
lasting, brief = k.KazooClient(sys.argv[1]), k.KazooClient(sys.argv[1])
lasting.start()
brief.start()
brief.stop()
print("the newer client has stopped", flush=True)
threading.Event().wait()
"""


@pytest.mark.exhaustive
@slow
def test_a_node_is_ready_while_any_of_its_clients_is_connected(kc_system: KSystems) -> None:
    system = kc_system([sys.executable, "-c", TWO_CLIENTS, "{zk}"], nodes=1, ready="log:has stopped")
    system.check()
    assert len(system.history.of("session.granted")) == 2
