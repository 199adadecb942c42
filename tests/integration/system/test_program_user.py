"""A program that runs as `user`, without ZooKeeper."""

import asyncio
import contextlib
import os
import pwd
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.cluster.hosts.local import LocalMachine
from pytest_kcontroller.cluster.nodes.program.node import ProgramNode
from pytest_kcontroller.cluster.nodes.program.output import Output
from pytest_kcontroller.cluster.program import InvalidProgramError, Program, accounts, parse_program
from pytest_kcontroller.infra.supervision.processes import state_of
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.real import RunStart
from tests.tools.required import skip_or_fail
from tests.tools.waiting import wait_until_async

SCRIPT = 'echo "$(id -u) $(id -G) $HOME $USER $LOGNAME" >>/dev/stdout; echo ready; exec sleep 600'


@pytest.fixture
def nobody() -> pwd.struct_passwd:
    if os.geteuid() != 0:
        skip_or_fail("root", "only root can switch to another user")
    return pwd.getpwnam("nobody")


@contextlib.asynccontextmanager
async def running(program: Program, run: Path) -> AsyncIterator[ProgramNode]:
    (run / "logs").mkdir()
    output = Output(run, RunStart.now(), print)
    node = ProgramNode(program, {"id": 0}, LocalMachine(0, run / "work"), run, lambda *_: None, output)

    async def ready(_: int) -> str | None:
        return None if node.has_printed("ready") else "it has not begun"

    await node.launch()
    try:
        await node.wait_ready(ready)
        yield node
    finally:
        await node.shut_down(scaled(10))
        output.stop()


def test_program_runs_as_the_user_and_dies_with_its_supervisor(tmp_path: Path, nobody: pwd.struct_passwd) -> None:
    (template := tmp_path / "my.conf").write_text("{zk}")
    template.chmod(0o640)
    program = parse_program(["/bin/sh", "-c", SCRIPT], directory="/", templates=[template], user="nobody")
    groups = " ".join(map(str, os.getgrouplist("nobody", nobody.pw_gid)))

    async def run() -> None:
        async with running(program, tmp_path) as node:
            assert node.stdout.read_text().splitlines()[0] == f"{nobody.pw_uid} {groups} {nobody.pw_dir} nobody nobody"
            assert "runuser -u nobody -- /bin/sh -c" in str(node.start_error("it exited", 1))
            pid = node.pid
            assert pid is not None
            os.kill(psutil.Process(pid).ppid(), signal.SIGKILL)
            await wait_until_async(lambda: state_of(pid) is None)

    asyncio.run(run())
    written = (tmp_path / "work" / "my.conf").stat()
    assert (written.st_uid, written.st_gid, written.st_mode & 0o777) == (nobody.pw_uid, nobody.pw_gid, 0o640)
    assert (tmp_path / "work").stat().st_uid == nobody.pw_uid
    assert program.description["user"] == "nobody"


@pytest.mark.usefixtures("nobody")
def test_unknown_user_and_unreachable_files_are_rejected(tmp_path: Path) -> None:
    tmp_path.chmod(0o700)
    (script := tmp_path / "service").write_text("#!/bin/sh\n")
    script.chmod(0o755)
    with pytest.raises(InvalidProgramError, match=r"there is no user 'nobdy'\n.*did you mean `nobody`"):
        parse_program("true {zk}", user="nobdy")
    with pytest.raises(InvalidProgramError, match="user nobody cannot enter the working directory"):
        parse_program("true {zk}", user="nobody", directory=str(tmp_path))
    with pytest.raises(InvalidProgramError, match=f"user nobody cannot execute {script}"):
        parse_program([str(script), "{zk}"], user="nobody", directory="/")


def test_without_root_the_program_runs_as_the_current_user(monkeypatch: pytest.MonkeyPatch) -> None:
    if os.geteuid() == 0:
        monkeypatch.setattr(os, "geteuid", lambda: pwd.getpwnam("nobody").pw_uid)
    program = parse_program("true {zk}", user="only-in-ci")
    assert program.account is None
    assert program.description["user"] == accounts.current_user() != "root"
