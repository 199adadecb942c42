"""Limits the time of Spark's start, and explains a failed start with the JVM's own error."""

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from kcontroller_reports.spark import cluster, jvm
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.jvm.environment import OPTION_VARIABLES, OPTIONS_NOTICE
from pytest_kcontroller.utils.text import printable

START_TIMEOUT = "spark.kcontroller.startTimeoutSeconds"
DEFAULT_TIMEOUT_S = 300.0
REMOTE_TIMEOUT_S = 900.0
"""The default for a start that downloads packages, or waits in a cluster's queue."""

_LINES = 30
_LINE_LENGTH = 1000
_STACK_FRAME = re.compile(r"\s+(at \S+\(.*|\.\.\. \d+ more)")


def start_timeout_s(conf: Mapping[str, str]) -> float:
    """Raises UsageError for an invalid START_TIMEOUT."""
    is_remote = "spark.jars.packages" in conf or not cluster.is_local(conf.get("spark.master"))
    return cluster.seconds(START_TIMEOUT, conf.get(START_TIMEOUT), REMOTE_TIMEOUT_S if is_remote else DEFAULT_TIMEOUT_S)


@contextmanager
def starting(
    supervisor: jvm.Supervisor, java: Path, log: Path, conf: Mapping[str, str], timeout_s: float
) -> Iterator[None]:
    """Raises EnvironmentFailure if the block, which starts Spark, fails or takes longer than `timeout_s`."""
    try:
        with supervisor.time_limit(timeout_s):
            yield
    except Exception as error:
        output = log_text(log)
        suspects = [*(["--master and --conf"] if conf else []), *filter(os.environ.get, OPTION_VARIABLES)]
        hint = f"check {', '.join(suspects)}" if suspects else "KCONTROLLER_DEBUG=1 shows the stack traces"
        if supervisor.timed_out:
            what = f" within {timeout_s:g} s"
            hint = f"to wait longer, pass --conf {START_TIMEOUT}=SECONDS"
        elif (status := supervisor.exit_status()) is None:
            what = ":"
            output = _message(error) or output
        else:
            what = f": {java} {f'exited with status {status}' if status >= 0 else f'was killed by signal {-status}'}"
        raise EnvironmentFailure(f"Spark did not start{what}{excerpt(output)}", hint=hint) from error


def log_text(log: Path | None) -> str:
    return log.read_text(errors="replace") if log and log.exists() else ""


def excerpt(output: str) -> str:
    """The last lines of a JVM's output, indented. Stack frames would displace the error, so only debugging shows them."""
    lines = [line for line in OPTIONS_NOTICE.sub("", output).splitlines() if line.strip()]
    if os.environ.get("KCONTROLLER_DEBUG") != "1":
        lines = [line for line in lines if not _STACK_FRAME.fullmatch(line)][-_LINES:]
    return "".join(f"\n    {printable(line.expandtabs(2), _LINE_LENGTH)}" for line in lines)


def _message(error: Exception) -> str:
    try:
        return re.sub(r"\AAn error occurred while calling .*\n: ", "", str(error)) or type(error).__name__
    except Exception:  # noqa: BLE001 - the text of a Java error comes from the JVM, which may be dead
        return ""
