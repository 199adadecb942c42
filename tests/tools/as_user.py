"""Runs a command as an ordinary user who has no account, with this Python installation. Needs root.

    python as_user.py UID GROUP COMMAND...

GROUP is a supplementary group id. Python and the checkout may be below a directory that is closed to others, such as /root.
In a private mount namespace, each such directory is replaced by an open one that holds only Python and this project's
packages. Nothing changes for other processes.
"""

import importlib.util
import os
import stat
import subprocess
import sys
from pathlib import Path

PACKAGES = ("pytest_kcontroller", "kcontroller_plugins", "kcontroller_chaos", "kcontroller_reports")
OPEN = stat.S_IROTH | stat.S_IXOTH


def mount(*arguments, **options):
    subprocess.run(["mount", "--no-mtab", "--no-canonicalize", *map(str, arguments)], check=True, **options)


def expose(directories):
    hidden, covers = {}, set()
    for directory in sorted(directories):
        closed = [parent for parent in directory.parents if parent.stat().st_mode & OPEN != OPEN]
        if closed:
            hidden[directory] = os.open(directory, os.O_PATH)
            covers.add(closed[-1])
    for cover in covers:
        mount("--types", "tmpfs", "--options", "mode=755", "tmpfs", cover)
    for directory, descriptor in hidden.items():
        directory.mkdir(parents=True, exist_ok=True)
        mount("--bind", f"/proc/self/fd/{descriptor}", directory, pass_fds=[descriptor])


def main(uid, group, *command):
    os.unshare(os.CLONE_NEWNS)
    mount("--make-rprivate", "/")
    os.umask(0o022)
    packages = [Path(importlib.util.find_spec(name).origin).parent for name in PACKAGES]
    expose({Path(sys.prefix), Path(sys.base_prefix), Path(sys.executable).resolve().parents[1], *packages})
    os.setgroups([int(group)])
    os.setgid(int(uid))
    os.setuid(int(uid))
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(*sys.argv[1:])
