"""Finds what a killed program has left running."""

import psutil


def marked_processes(mark: str) -> list[str]:
    """Returns the running processes that inherited `mark` in their environment from the killed pytest."""
    found = []
    for process in psutil.process_iter():
        try:
            if process.status() != psutil.STATUS_ZOMBIE and process.environ().get("KC_TEST_MARK") == mark:
                found.append(
                    f"{process.pid} {' '.join(process.cmdline())[:100]} {process.environ().get('KCONTROLLER_SESSION')}"
                )
        except psutil.NoSuchProcess, psutil.AccessDenied:
            continue
    return found
