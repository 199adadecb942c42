"""The worker process of `LocalExecutor`.

It reads one `RunSpec` per line from stdin and writes one line for each to stdout: `0 SUMMARY`, or `EXIT_CODE MESSAGE`
if the run raised. An empty line makes it exit, and the line `interrupt` acts like Ctrl-C. End of file means that the
parent died, even by SIGKILL, and kills the worker and its descendants at once.
"""

import gc
import io
import itertools
import json
import os
import signal
import sys
import threading
from queue import SimpleQueue
from typing import BinaryIO

from kcontroller_chaos.search.executor import INTERRUPT
from kcontroller_chaos.search.in_process import InProcessExecutor
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.errors import ExitCode, KControllerError, write_failure
from pytest_kcontroller.infra.progress import bypass_capture
from pytest_kcontroller.runtime.garbage import GC_THRESHOLDS
from pytest_kcontroller.runtime.process_exit import exit_despite_threads
from pytest_kcontroller.runtime.process_tree import interrupt_main_thread, kill_own_tree
from pytest_kcontroller.utils.text import safe_repr

COLLECT_EVERY = 20
"""Runs between full collections. `GC_THRESHOLDS` alone would keep the cyclic garbage of finished runs for too long."""


def main() -> int:
    # Move the protocol to private descriptors, so that plugins can use stdin and stdout.
    stdin = os.fdopen(os.dup(0), "rb")
    responses = os.fdopen(os.dup(1), "w", encoding="utf-8", newline="\n")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    for stream in (sys.stdout, sys.stderr):  # the parent decodes their output
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", errors=stream.errors)
    for progress in map(int, sys.argv[1:]):  # the parent shows stderr only after the run
        bypass_capture(progress)
        os.close(progress)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # even if the parent was started with SIGINT ignored
    sys.breakpointhook = _skip_breakpoint
    requests = SimpleQueue[bytes]()
    threading.Thread(target=_read_requests, args=(stdin, requests), daemon=True).start()
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
    gc.enable()
    executor = InProcessExecutor()
    completed = itertools.count(1)
    try:
        while request := requests.get().strip():
            try:
                (summary,) = executor.run([RunSpec.from_json(request.decode())])
                response = f"{ExitCode.OK} {summary.to_json()}"
            except (Exception, SystemExit) as error:  # noqa: BLE001 - the parent raises it
                response = error_response(error)
            print(response, file=responses, flush=True)
            if next(completed) % COLLECT_EVERY == 0:
                gc.collect()
    except KeyboardInterrupt:
        return ExitCode.INTERRUPTED
    return ExitCode.OK


def _skip_breakpoint(*args: object, **kwargs: object) -> None:
    """Without a terminal, pdb would raise an exception, which would count as the plugin's failure."""
    print("breakpoint() is skipped in a worker process; to stop there, use `kcontroller campaign run --jobs 1`")


def _read_requests(stdin: BinaryIO, requests: SimpleQueue[bytes]) -> None:
    for line in stdin:
        if line.strip() == INTERRUPT.encode():
            interrupt_main_thread()
            requests.put(b"")  # on Windows, a signal does not interrupt the wait for a request
        else:
            requests.put(line)
    kill_own_tree()


def error_response(error: BaseException) -> str:
    """Encodes an exception with the exit code that it would have caused in the parent."""
    known = write_failure(error) or error
    if isinstance(known, KControllerError):
        return f"{known.exit_status} {json.dumps(str(known))}"
    if isinstance(error, SystemExit):
        return f"{ExitCode.USAGE} {json.dumps(f'a plugin called sys.exit({error.code!r})')}"
    return f"{ExitCode.INTERNAL} {json.dumps(f'{type(error).__name__}: {safe_repr(error, str)}')}"


if __name__ == "__main__":
    sys.exit(exit_despite_threads(main()))
