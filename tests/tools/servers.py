"""A supervised server process for tests without an event loop. It dies with the test process, with all its children."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import psutil

from pytest_kcontroller.infra.supervision.processes import SUPERVISOR
from tests.tools.waiting import wait_until

START_TIMEOUT_S = 180.0
SMALL_JVM = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true")


@dataclass(frozen=True, slots=True)
class Server:
    log: Path
    supervisor: subprocess.Popen[bytes]
    owner_pipe: int

    def wait_for(self, pattern: str) -> re.Match[str]:
        """Waits until the log matches `pattern`."""
        return wait_until(
            lambda: re.search(pattern, self.log.read_text(errors="replace")),
            lambda: f"{pattern!r} is not in {self.log}:\n{self.log.read_text(errors='replace')[-4000:]}",
            process=self.supervisor,
            timeout_s=START_TIMEOUT_S,
        )

    def kill(self) -> None:
        """Sends SIGKILL to the server and its descendants, and waits until they are gone."""
        with suppress(BrokenPipeError):
            os.write(self.owner_pipe, b"k")
        self.supervisor.wait()

    def listening_hosts(self) -> set[str]:
        """The addresses on which the server and its descendants accept connections."""
        hosts = set[str]()
        for process in psutil.Process(self.supervisor.pid).children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                hosts |= {each.laddr.ip for each in process.net_connections() if each.status == psutil.CONN_LISTEN}
        return {host.removeprefix("::ffff:") for host in hosts}


@contextmanager
def supervised(command: Sequence[str | Path], log: Path, env: Mapping[str, str]) -> Iterator[Server]:
    """Runs `command` in the directory of `log`, with exactly the environment `env`."""
    read, write = os.pipe()
    with log.open("wb") as output, Path(os.devnull).open("wb") as status:
        supervisor = subprocess.Popen(
            [sys.executable, "-I", "-S", SUPERVISOR, str(read), str(status.fileno()), "--", *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            cwd=log.parent,
            env=env,
            pass_fds=(read, status.fileno()),
            process_group=0,
        )
    os.close(read)
    server = Server(log, supervisor, write)
    try:
        yield server
    finally:
        server.kill()
        os.close(write)
