"""The fork server behind programs.py: `python program_server.py PROGRAM` forks the program once per request, in
sequence.

Standard input is a socket. A request is an eight-byte length, a JSON object (`arguments`, `cwd`, `env`), and the
descriptors for standard output and standard error. The server responds with the process id, then the exit status.
"""

import atexit
import contextlib
import gc
import importlib
import json
import os
import pkgutil
import signal
import socket
import struct
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HEADER = struct.Struct(">q")
PRELOADED = (
    *(f"kcontroller_chaos.{name}" for name in ("audit", "backends", "conformance", "mutants", "search")),
    *(f"pytest_kcontroller.{name}" for name in ("broker", "cluster", "controller", "sim")),
)
"""Packages that `kcontroller` imports only inside a command. None of them imports an extra."""


def exactly(connection: socket.socket, length: int) -> bytes:
    data = b""
    while len(data) < length:
        if not (part := connection.recv(length - len(data))):
            raise EOFError("the program server closed the connection")
        data += part
    return data


def serve(program: str) -> None:
    """Serves requests until end of file. Forked children never return from it."""
    sys.path.pop(0)  # the real programs do not have this file's directory on the path
    requests = socket.socket(fileno=os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    before = list(sys.path)
    _import_for(program)
    sys.path[:] = before
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the test process handles Ctrl-C
    gc.collect()
    gc.freeze()
    for request, (out, err) in _read_requests(requests):
        child = os.fork()
        if not child:
            requests.close()
            _run_child(program, request, out, err)
        os.close(out)
        os.close(err)
        requests.sendall(HEADER.pack(child))
        requests.sendall(HEADER.pack(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])))


def _import_for(program: str) -> None:
    """Preloads the program. pytest is run once, because later runs reuse only modules that its assertion rewriter
    imported.
    """
    if program == "kcontroller":
        from kcontroller_chaos.catalogue import load_catalogue
        from pytest_kcontroller import cli

        cli._commands()
        for package in map(importlib.import_module, PRELOADED):
            for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
                importlib.import_module(module.name)
        load_catalogue(installed=False)  # resolves the annotations of the built-in faults
        return
    import pytest

    with tempfile.TemporaryDirectory() as folder, Path(os.devnull).open("w") as devnull:
        test = Path(folder, "test_of_the_server.py")
        test.write_text("import pytest_kcontroller.node.process\n\ndef test_it(kcluster, zk, chaos, khistory): pass\n")
        options = ["-p", "no:cacheprovider", "-c", os.devnull, "--rootdir", folder]
        with contextlib.redirect_stdout(devnull), contextlib.redirect_stderr(devnull):
            status = pytest.main([*options, "--kc-backend=sim", f"--basetemp={folder}/base", str(test)])
    if status:
        sys.exit(f"{__file__}: the first run of pytest ended with {status!r}")


def _read_requests(requests: socket.socket) -> Iterator[tuple[dict[str, Any], list[int]]]:
    while True:
        header, descriptors, _, _ = socket.recv_fds(requests, HEADER.size, 2)
        if not header:
            return
        (length,) = HEADER.unpack(header + exactly(requests, HEADER.size - len(header)))
        yield json.loads(exactly(requests, length).decode("utf-8", "surrogatepass")), descriptors


def _run_child(program: str, request: dict[str, Any], out: int, err: int) -> None:
    """Runs the program in the forked child, then exits."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for descriptor, number in ((out, 1), (err, 2)):
        os.dup2(descriptor, number)
        os.close(descriptor)
    os.chdir(request["cwd"])
    os.environ.clear()
    os.environ.update(request["env"])
    tempfile.tempdir = None  # recompute it from the new environment
    sys.path[:0] = [request["cwd"], *filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))]
    status: object = 1
    try:
        status = _run_pytest(request["arguments"]) if program == "pytest" else _run_kcontroller(request["arguments"])
    except SystemExit as error:
        status = error.code
    except BaseException:  # noqa: BLE001 - as Python itself does at the end of a program
        sys.excepthook(*sys.exc_info())  # type: ignore[arg-type]
    if isinstance(status, str):
        print(status, file=sys.stderr)
    threading._shutdown()  # type: ignore[attr-defined] # Python's normal shutdown, without freeing memory
    atexit._run_exitfuncs()
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(OSError, ValueError):
            stream.flush()
    os._exit(int(status or 0) if not isinstance(status, str) else 1)


def _run_pytest(arguments: list[str]) -> int:
    import pytest

    sys.argv[:] = [str(Path(pytest.__file__).with_name("__main__.py")), *arguments]
    return pytest.main()


def _run_kcontroller(arguments: list[str]) -> int:
    from pytest_kcontroller.cli import main

    sys.argv[:] = ["-c", *arguments]
    return main()


if __name__ == "__main__":
    serve(sys.argv[1])
