"""Runs `python3 ARGUMENTS` in the runner's container, and forwards a cancel to its whole process group.

An engine signals only the first process. Podman's init forwards that to one child, and `--docker` has no init.
"""

import os
import signal
import sys
import time
from contextlib import suppress

POLL_S = 0.05
SIGNAL_BASE = 128


def main() -> int:
    leader = os.posix_spawn(sys.executable, [sys.executable, *sys.argv[1:]], os.environ, setpgroup=0)
    cancelled = False

    def cancel(number: int, _frame: object) -> None:
        nonlocal cancelled
        cancelled = True
        with suppress(ProcessLookupError):
            os.killpg(leader, number)

    signal.signal(signal.SIGINT, cancel)
    signal.signal(signal.SIGTERM, cancel)
    status = os.waitstatus_to_exitcode(os.waitpid(leader, 0)[1])
    with suppress(ProcessLookupError):  # the group is empty
        while cancelled:  # a shell can exit before its command has stored its results
            os.killpg(leader, 0)
            time.sleep(POLL_S)  # noqa: TID251 - this package is not importable yet
    return status if status >= 0 else SIGNAL_BASE - status


if __name__ == "__main__":
    sys.exit(main())
