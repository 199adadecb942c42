"""The keeper of the shared ZooKeeper server: `python -m [this module] DIRECTORY STATUS_FD [IMAGE]`.

shared_server.py starts it and reads one JSON object from STATUS_FD. Each user holds a shared lock on a file, which the
kernel releases even after SIGKILL. The lock is per process (fcntl, not flock), so a user's forks do not inherit it. The
keeper waits for the exclusive lock, then stops the server and removes DIRECTORY.
"""

import asyncio
import contextlib
import json
import os
import shutil
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, StartError
from pytest_kcontroller.infra.supervision.processes import session_id
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble
from pytest_kcontroller.infra.zookeeper.source import locality_of
from pytest_kcontroller.model.cluster import Address

if sys.platform != "win32":
    import fcntl

USERS = "users.lock"
LOG = "zookeeper.log"


@dataclass(frozen=True, slots=True)
class SharedServerInfo:
    """The address of the shared server, the session id of its keeper, and the user that bypasses its ACLs."""

    server: str
    keeper: str
    superuser: str = ""

    @property
    def address(self) -> Address:
        return Address.parse(self.server)


@dataclass(frozen=True, slots=True)
class StartFailure:
    """Why the server did not start. If `phase` is set, the error was a StartError."""

    what: str
    hint: str
    phase: str = ""
    seconds: float = 0
    command: str = ""

    @classmethod
    def of(cls, error: KControllerError) -> StartFailure:
        if isinstance(error, StartError):
            return cls(error.what, error.remedy, error.phase, error.seconds, error.command)
        return cls(getattr(error, "what", str(error)), getattr(error, "hint", ""))

    def error(self, log: Path) -> EnvironmentFailure:
        if not self.phase:
            return EnvironmentFailure(self.what, hint=self.hint)
        return StartError(
            "ZooKeeper", phase=self.phase, seconds=self.seconds, log=log, command=self.command, hint=self.hint
        )


async def keep(directory: Path, status: int, image: str | None) -> None:
    with (directory / USERS).open("a") as users:
        work = directory / f"server-{session_id()}"
        work.mkdir()
        try:
            server = await Ensemble.start(
                1, image, work / "data", logs=directory, cleanup=work, locality=locality_of(image)
            )
        except KControllerError as error:
            _report(status, asdict(StartFailure.of(error)))
            return  # keep the logs
        _report(status, asdict(SharedServerInfo(server.connect_string, session_id(), server.superuser)))
        fcntl.lockf(users, fcntl.LOCK_EX)  # blocks the loop, which has nothing else to do
        await server.stop()
        if os.fstat(users.fileno()).st_nlink:  # otherwise another keeper removed it, and the path may be in use again
            doomed = directory.with_name(f"{directory.name}-{session_id()}")
            directory.rename(doomed)  # atomic, so that a new user gets a fresh directory
            shutil.rmtree(doomed, ignore_errors=True)


def _report(descriptor: int, report: dict[str, object]) -> None:
    """Sends the report, unless the worker that started the keeper has died."""
    with contextlib.suppress(BrokenPipeError), os.fdopen(descriptor, "w") as file:
        file.write(json.dumps(report))


if __name__ == "__main__":
    asyncio.run(keep(Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3] if sys.argv[3:] else None))
