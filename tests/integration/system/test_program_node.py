"""One process of a program, without ZooKeeper."""

import asyncio
import sys
from pathlib import Path

from pytest_kcontroller.cluster.hosts.local import LocalMachine
from pytest_kcontroller.cluster.nodes.program.node import ProgramNode
from pytest_kcontroller.cluster.nodes.program.output import Output
from pytest_kcontroller.cluster.program import parse_program
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.real import RunStart


def test_manual_start_command_shows_placeholders_but_no_secrets(tmp_path: Path) -> None:
    program = parse_program(
        [sys.executable, "servce.py", "{id}"], env={"ZK": "{zk}", "TOKEN": "s3cret"}, directory=str(tmp_path)
    )
    output = Output(tmp_path, RunStart.now(), print)
    machine = LocalMachine(0, tmp_path / "w")
    node = ProgramNode(program, {"zk": "127.1.1.250:99", "id": 0}, machine, tmp_path, lambda *_: None, output)
    message = str(node.start_error("it exited with status 2", 1.0))
    output.stop()
    assert (
        f"cd {tmp_path} && ZK=127.1.1.250:99 TOKEN=... {sys.executable} servce.py 0  # this cluster's ZooKeeper"
        in message
    )
    assert f"-> 'servce.py' was not found in the working directory {tmp_path}: set `directory` to change it" in message


SAVES_ON_SIGINT = """
import signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
print("ready", flush=True)
signal.sigwait([signal.SIGINT])
if signal.sigtimedwait([signal.SIGTERM], 0.3) is None:
    print("it has saved what it had", flush=True)
"""


def test_shutdown_sends_only_the_programs_stop_signal(tmp_path: Path) -> None:
    """SIGTERM would end this program before it saves its state."""
    program = parse_program([sys.executable, "-c", SAVES_ON_SIGINT, "{zk}"], stop_signal="SIGINT")
    (tmp_path / "logs").mkdir()
    (tmp_path / "history").mkdir()
    statuses: list[int] = []

    async def run() -> ProgramNode:
        output = Output(tmp_path / "history", RunStart.now(), print)
        machine = LocalMachine(0, tmp_path / "work")
        node = ProgramNode(program, {}, machine, tmp_path, lambda _, status: statuses.append(status), output)

        async def ready(_: int) -> str | None:
            return None if node.has_printed("ready") else "it has not begun"

        await node.launch()
        try:
            await node.wait_ready(ready)
        finally:
            await node.shut_down(scaled(10))
            output.stop()
        return node

    assert asyncio.run(run()).has_printed("it has saved what it had")
    assert statuses == [0]
