"""Forks this package's Python programs on request. forked.py runs it as `python -m [this module] FD PADDING`.

Importing a node's modules takes ten times as long as the rest of its start-up, so this process imports them once. Each
fork runs under its own supervisor (supervisor.py), and gets the arguments, environment, directory, signal handlers and
standard streams that `python [-P] -m MODULE ...` would have.

FD is a socket. A request is an eight-byte length, a JSON object (`command`, `cwd`, `cleanup`, and `environment` with
the differences from this process's) and three descriptors: OWNER_FD, STATUS_FD and the log. There is no response; the
supervisor reports on STATUS_FD. A request without descriptors only prepares for its command. This process exits at end of
file, and its forks keep running.
"""

import array
import contextlib
import ctypes
import gc
import importlib
import json
import os
import runpy
import signal
import socket
import sys
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

from pytest_kcontroller.infra.supervision.supervisor import supervise

PRELOADED = (
    "encodings.idna",  # imported by the first connection to a host
    "pytest_kcontroller.infra.zookeeper.relay",
    "pytest_kcontroller.infra.zookeeper.handshake",
    "pytest_kcontroller.infra.toxiproxy.api",
)
"""Modules to import before forking. If an import fails here, the program that needs it logs the error."""
NODE = "pytest_kcontroller.node"
KAFKA_RELAY = "pytest_kcontroller.infra.kafka_relay.server"
PRELOADED_FOR = {
    NODE: (f"{NODE}.process", "pytest_kcontroller.runtime.process_exit"),
    KAFKA_RELAY: ("pytest_kcontroller.infra.kafka_relay.connection", "pytest_kcontroller.runtime.real"),
}
"""Modules that wait for the first request for their program, because a cluster needs only one of the two."""
HEADER = 8
DESCRIPTORS = 3


def main(fd: int) -> None:
    """Serves requests until end of file. In a fork, it ends as the program's main module does."""
    with socket.socket(fileno=fd) as requests:
        _preload(PRELOADED)
        _freeze()
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # lets the kernel reap supervisors
        request = _fork_per_request(requests)
    if request is not None:
        _supervise(*request)


def _preload(modules: Iterable[str]) -> None:
    for module in modules:
        with contextlib.suppress(Exception):
            importlib.import_module(module)


@cache
def _prepare(program: str) -> None:
    """Does the shared start-up work. Third-party plugins are left to each node, as they may start threads or hang."""
    path = list(sys.path)
    _preload(PRELOADED_FOR[program])
    if program == NODE:
        with contextlib.suppress(Exception):
            from pytest_kcontroller.plugin.manager import prepare_plugins

            prepare_plugins()
    sys.path[:] = path  # loading plugins adds the first program's import path, and each fork has its own
    _freeze()


def _freeze() -> None:
    """Keeps the imported modules from ever being freed.

    Python tears down every module at exit, which makes a fork copy most of its shared pages and costs more than a
    node's whole start-up. Objects that a program creates itself are still freed.
    """
    namespaces = [dict(getattr(module, "__dict__", ())) for module in list(sys.modules.values())]
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(namespaces))
    gc.collect()
    gc.freeze()  # keeps unmodified pages shared


def _fork_per_request(requests: socket.socket) -> tuple[dict[str, Any], list[int]] | None:
    """Forks once per request. Returns the request in each fork, and None in this process at end of file."""
    for request, descriptors in _read_requests(requests):
        for program in PRELOADED_FOR:
            if program in request["command"]:
                _prepare(program)
        if descriptors and os.fork() == 0:
            return request, descriptors
        for descriptor in descriptors:
            os.close(descriptor)
    return None


def _read_requests(requests: socket.socket) -> Iterator[tuple[dict[str, Any], list[int]]]:
    while True:
        header, ancillary, _, _ = requests.recvmsg(HEADER, socket.CMSG_SPACE(DESCRIPTORS * array.array("i").itemsize))
        if not header:
            return
        descriptors = array.array("i")
        for _, _, data in ancillary:
            descriptors.frombytes(data)
        header += _read_exactly(requests, HEADER - len(header))
        yield json.loads(_read_exactly(requests, int.from_bytes(header))), list(descriptors)


def _read_exactly(requests: socket.socket, length: int) -> bytes:
    parts = []
    while length:
        if not (part := requests.recv(length)):
            raise EOFError("the owner exited in the middle of a request")
        parts.append(part)
        length -= len(part)
    return b"".join(parts)


def _supervise(request: dict[str, Any], descriptors: list[int]) -> None:
    """Runs in a fork: becomes the supervisor, which forks again to run the program."""
    owner, status, log = descriptors
    os.setpgid(0, 0)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    os.dup2(log, 1)
    os.dup2(log, 2)
    os.close(log)
    os.chdir(request["cwd"])
    for name, value in request["environment"].items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
    command = request["command"]
    _set_process_title(["supervisor.py", *command])
    supervise(owner, status, request["cleanup"], lambda: _run(command))


def _run(command: list[str]) -> None:
    """Sets up and runs the program as `python [-P] -m MODULE ...` would."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_IGN)
    _set_process_title(command)
    start = command.index("-m")
    module, *arguments = command[start + 1 :]
    sys.argv[1:] = arguments
    sys.orig_argv[:] = command
    if not sys.flags.safe_path:
        sys.path[:1] = [] if "-P" in command[:start] else [str(Path.cwd())]
    runpy.run_module(module, run_name="__main__", alter_sys=True)
    sys.exit()


def _set_process_title(command: list[str]) -> None:
    """Overwrites this process's command line, as `ps` shows it. The PADDING argument reserves the space."""
    with contextlib.suppress(OSError, IndexError, ValueError):
        fields = Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split()  # from field 3 (state) on
        begin, end = int(fields[45]), int(fields[46])  # arg_start and arg_end
        line = b"\0".join(map(os.fsencode, command))[: end - begin - 1]
        ctypes.memmove(begin, line.ljust(end - begin, b"\0"), end - begin)


if __name__ == "__main__":
    main(int(sys.argv[1]))
