"""`system.workload(...)`: a user's client in a test."""

import asyncio
import json
import shlex
import sys
from pathlib import Path

import psutil
import pytest

from kcontroller_chaos.history import read_history
from kcontroller_chaos.znode_invariants import no_lost_writes
from pytest_kcontroller import KSystem, KSystems
from pytest_kcontroller.errors import EnvironmentFailure, InvariantError, UsageError

PROGRAMS = Path(__file__).parents[2] / "data" / "programs"
COMMAND = [sys.executable, PROGRAMS / "elect.py", "{zk}", "{id}", "{session_timeout_ms}"]
CLIENT = f"{{python}} {shlex.quote(str(PROGRAMS / 'set_client.py'))}"

pytestmark = [pytest.mark.kcontroller(backends=["process"]), pytest.mark.slow]


def shell(script: str) -> str:
    return shlex.join(["sh", "-c", script])


def echo(**step: object) -> str:
    return f"echo {shlex.quote(json.dumps(step))}"


def test_a_lost_write_is_found(kc_system: KSystems) -> None:
    system = kc_system(COMMAND, nodes=1)
    with system.workload(f"{CLIENT} write {{zk}} a", final_command=f"{CLIENT} read {{zk}} {{dir}}") as client:
        client.wait_for_ok(2)
        system.zk.delete("/set/a-0")
        system.zk.create("/set/stray")
    with pytest.raises(InvariantError, match="a-0"):
        system.check(no_lost_writes())
    assert system.client_figures()["values_never_written"] == 1
    system.check(max_writes_lost=1, max_values_duplicated=0)
    with pytest.raises(InvariantError, match="stray"):
        system.check(max_values_never_written=0)


@pytest.mark.exhaustive
def test_a_replica_that_cannot_be_read_is_retried_and_then_unknown(kc_system: KSystems, tmp_path: Path) -> None:
    system = kc_system(COMMAND, nodes=3)
    first, second, third = (echo(type="ok", f="read", node=node, value=[1, 2]) for node in range(3))
    refused = f"{echo(type='invoke', f='read', node=2)}; {echo(type='fail', f='read')}"

    def write_and_read(value: int, of_third: str, **keys: float) -> None:
        write = shell(echo(type="ok", f="write", value=value))
        with system.workload(write, final_command=shell(f"{first}; {second}; {of_third}"), **keys) as client:
            client.wait_for_ok()

    write_and_read(1, f"if mkdir {tmp_path / 'tried'}; then {refused}; else {third}; fi")
    system.check(no_lost_writes())

    write_and_read(2, refused, final_timeout_s=2)
    with pytest.raises(InvariantError, match="no successful final read of node 2"):
        system.check(no_lost_writes())


def assert_fails(system: KSystem, script: str, message: str) -> None:
    with pytest.raises(EnvironmentFailure, match=message), system.workload(shell(script)) as client:
        client.wait_for_ok()


@pytest.mark.exhaustive
def test_clients_that_misbehave(kc_system: KSystems, tmp_path: Path) -> None:
    system = kc_system(COMMAND, nodes=1, ports=["db"], env={"DB": "{port:db}"})
    assert_fails(system, "echo {nodes:db} >&2; exit 1", f"0={system.address(0, port='db')}")
    with pytest.raises(UsageError, match="unknown placeholder"), system.workload("true {id}"):
        pass
    assert_fails(system, "echo refused >&2; exit 3", r"exited with status 3; the last lines of .*\n +refused")
    assert_fails(system, f"echo hello; {echo(type='ok', f='read')}; sleep 600", "line 2 of .*: `value` is missing")
    assert_fails(system, "head -c 17000000 /dev/zero; sleep 600", "longer than 16 MiB")
    assert_fails(system, "truncate -s 600M /dev/stderr; sleep 600", "more than 512 MiB")
    assert_fails(system, "echo hello", "printed no operation")
    with pytest.raises(EnvironmentFailure, match="exited before it was ready"), system.workload("true", ready="log:up"):
        pytest.fail("the block began")
    flag = tmp_path / "up"
    starting = shell(f"sleep 0.5; touch {flag}; {echo(type='ok', f='ping')}; echo up >&2")
    with system.workload(starting, ready="log:up"):
        assert flag.exists()

    # This one ignores SIGTERM with an open invoke, has a child, and ends with a long read without a newline.
    pid = tmp_path / "pid"
    steps = f"{echo(type='invoke', f='write', value=1)}; {echo(type='ok', f='ping', process=1)}"
    stubborn = shell(f"trap '' TERM; sleep 600 & echo $! > {pid}; sleep 0.2; {steps}; wait")
    read = "import json; print(json.dumps(dict(type='ok', f='read', value=[*range(100_000)])), end='')"
    with system.workload(stubborn, stop_s=0.1, final_command=f"{{python}} -c {shlex.quote(read)}") as client:
        client.wait_for_ok()
    *_, unknown, _, final = read_history(system.directory / "history").operations()
    assert (unknown["type"], unknown["value"], len(final["value"])) == ("info", 1, 100_000)
    child = int(pid.read_text())
    assert not psutil.pid_exists(child) or psutil.Process(child).status() == psutil.STATUS_ZOMBIE


@pytest.mark.exhaustive
def test_simultaneous_clients_are_independent(kc_system: KSystems, tmp_path: Path) -> None:
    system, go = kc_system(COMMAND, nodes=1), tmp_path / "go"
    ok, fail = echo(type="ok", f="ping"), echo(type="fail", f="ping")
    invoke, complete = (echo(type=step, f="slow", process=1) for step in ("invoke", "ok"))
    healthy = f"{invoke}; until [ -e {go} ]; do {ok}; sleep 0.02; done; {complete}; while :; do {ok}; sleep 0.02; done"

    async def test() -> None:
        async with system.aio.workload(shell(healthy)) as first:
            await first.wait_for_ok()
            async with system.aio.workload(shell(f"while :; do {fail}; sleep 0.02; done")) as second:
                await first.wait_for_ok(5)
                with pytest.raises(TimeoutError, match="0 succeeded"):
                    await second.wait_for_ok(timeout_s=0.5)
            with pytest.raises(UsageError, match="the workload has stopped"):
                await second.wait_for_ok()
            go.touch()
            await first.wait_for_ok(5)

    asyncio.run(test())
    steps = map(json.loads, (system.directory / "operations.jsonl").read_text().splitlines())
    assert [step["type"] for step in steps if step["f"] == "slow"] == ["invoke", "ok"]
