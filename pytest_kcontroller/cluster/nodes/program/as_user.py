"""Replaces itself with a command that runs as another user. Runs as `python -I -S` and imports only the standard library.

    as_user.py UID GID GROUP,GROUP,... COMMAND ...

Changing the user clears the parent-death signal that the supervisor has set, so this script sets it again.
"""

import contextlib
import ctypes
import os
import signal
import sys

PR_SET_PDEATHSIG = 1


def main() -> int:
    uid = int(sys.argv[1])
    gid = int(sys.argv[2])
    groups = sys.argv[3].split(",")
    command = sys.argv[4:]
    supervisor = os.getppid()
    os.get_exec_path()  # imports what execvp needs, while the standard library is still readable
    try:
        for log in (1, 2):  # lets the program open /dev/stdout and /dev/stderr
            with contextlib.suppress(OSError):
                os.fchown(log, uid, gid)
        os.setgroups([int(group) for group in groups])
        os.setgid(gid)
        os.setuid(uid)
        if sys.platform == "linux":
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        if os.getppid() != supervisor:  # it died while the signal was not set
            return 127
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and exec would preserve that
            signal.signal(number, signal.SIG_DFL)
        os.execvp(command[0], command)
    except OSError as error:
        print(f"{command[0]}: {error.strerror} (as uid {uid})", file=sys.stderr, flush=True)
        return 127


if __name__ == "__main__":
    sys.exit(main())
