"""Resolves `user`, and checks that the user can run the program."""

import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.cluster.program.errors import InvalidProgramError
from pytest_kcontroller.utils.suggestions import nearest

if sys.platform != "win32":
    import pwd

SHEBANG_BYTES = 256
_ACCESS_HINT = "allow it with chmod o+x on each directory of the path, or move it to a directory such as /opt"


@dataclass(frozen=True, slots=True)
class Account:
    """A user of this machine."""

    name: str
    uid: int
    gid: int
    groups: Sequence[int]
    home: str

    @property
    def env(self) -> Mapping[str, str]:
        return {"HOME": self.home, "USER": self.name, "LOGNAME": self.name}

    def check_directory(self, directory: Path) -> None:
        """Raises InvalidProgramError if the user cannot enter the working directory."""
        if not self._can_execute(directory):
            message = f"user {self.name} cannot enter the working directory {directory}"
            raise InvalidProgramError("directory", message, _ACCESS_HINT)

    def check_executable(self, key: str, file: Path) -> None:
        """Raises InvalidProgramError if the user cannot execute `file`, or the interpreter in its #! line."""
        for executable in (file, *_interpreter(file)):
            if not self._can_execute(executable):
                target = "" if executable.resolve() == executable else f" (a link to {executable.resolve()})"
                role = "" if executable == file else f", the interpreter of {file}"
                raise InvalidProgramError(
                    key, f"user {self.name} cannot execute {executable}{target}{role}", _ACCESS_HINT
                )

    def _can_execute(self, path: Path) -> bool:
        """Lets the kernel decide, because permission bits do not show ACLs."""
        command = ["/bin/sh", "-c", 'test -x "$0"', str(path)]
        try:
            done = subprocess.run(command, user=self.uid, group=self.gid, extra_groups=self.groups, check=False)
        except OSError as error:
            message = f"cannot switch to user {self.name}: {error.strerror}"
            raise InvalidProgramError("user", message, "root needs CAP_SETUID and CAP_SETGID") from None
        return done.returncode == 0


def can_switch_user() -> bool:
    return os.geteuid() == 0


def current_user() -> str:
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        return str(os.geteuid())


def account_of(user: str) -> Account:
    """Looks up a name or a uid. Raises InvalidProgramError."""
    try:
        entry = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
    except KeyError, OverflowError:
        suggestion = nearest(user, (account.pw_name for account in pwd.getpwall()))
        raise InvalidProgramError("user", f"there is no user {user!r}", f"create it; {suggestion}") from None
    groups = tuple(os.getgrouplist(entry.pw_name, entry.pw_gid))
    return Account(entry.pw_name, entry.pw_uid, entry.pw_gid, groups, entry.pw_dir)


def _interpreter(file: Path) -> list[Path]:
    with file.open("rb") as stream:
        line = stream.readline(SHEBANG_BYTES)
    return [Path(os.fsdecode(word)) for word in line[2:].split()[:1]] if line.startswith(b"#!") else []
