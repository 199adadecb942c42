"""Checks that a cluster can do the work. Spark itself would wait forever, or fail late with a Java stack trace."""

import math
import os
import re
import socket
import tempfile
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

lazy from pyspark.sql import SparkSession

from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller import __version__
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.timing import scaled

EXECUTOR_TIMEOUT = "spark.kcontroller.executorTimeoutSeconds"
"""The setting for how long to wait for the first executor."""
DEFAULT_EXECUTOR_TIMEOUT_S = 120.0
CONNECT_TIMEOUT_S = 10.0

_LOCAL = re.compile(r"local(\[(\*|[1-9]\d*)(\s*,\s*\d+)?\])?")
_ADDRESS = re.compile(r"\[?([^@/\s]+?)\]?:(\d{1,5})")


def is_local(master: str | None) -> bool:
    return master is None or _LOCAL.fullmatch(master) is not None


def executor_timeout_s(setting: str | None) -> float:
    """Parses the value of EXECUTOR_TIMEOUT."""
    return seconds(EXECUTOR_TIMEOUT, setting, DEFAULT_EXECUTOR_TIMEOUT_S)


def seconds(key: str, setting: str | None, default_s: float) -> float:
    """Parses the value of the timeout `key`. Only the default is scaled. Raises UsageError."""
    if setting is None:
        return scaled(default_s)
    with suppress(ValueError):
        if 0 < float(setting) < math.inf:
            return float(setting)
    raise UsageError(f"{setting!r} is not a positive number of seconds", where=key)


def check_master(master: str) -> None:
    """Raises UsageError for an invalid URL, and EnvironmentFailure if no standalone master accepts a connection."""
    if is_local(master) or master == "yarn" or master.startswith(("k8s://", "local-cluster[")):
        return
    listed = master.removeprefix("spark://").split(",")
    addresses = [(found[1], int(found[2])) for found in map(_ADDRESS.fullmatch, listed) if found]
    if not master.startswith("spark://") or len(addresses) < len(listed) or any(port > 65535 for _, port in addresses):
        hint = "use spark://HOST:PORT, local[N], yarn or k8s://HOST:PORT"
        raise UsageError("this is not a Spark master URL", where="--master", hint=hint)
    reason = ""
    for address in addresses:
        try:
            socket.create_connection(address, scaled(CONNECT_TIMEOUT_S)).close()
        except (OSError, UnicodeError) as error:
            reason = getattr(error, "strerror", None) or str(error)
        else:
            return
    raise EnvironmentFailure(
        f"cannot connect to the Spark master ({reason})",
        where=master,
        hint="check the host and port, or omit --master to use a local session",
    )


def wait_for_executor(spark: SparkSession, timeout_s: float, tell: Callable[[str], None]) -> None:
    """Waits until a cluster has run one task. Raises EnvironmentFailure after `timeout_s`.

    Counting executors would not do: with dynamic allocation, only a pending task starts one.
    """
    from py4j.protocol import Py4JJavaError  # type: ignore[import-untyped]

    context: Any = spark.sparkContext
    if is_local(context.master):
        return
    tell("waiting for a Spark executor")
    job = context._jsc.parallelize([0], 1).countAsync()
    try:
        job.get(math.ceil(timeout_s * 1000), context._jvm.java.util.concurrent.TimeUnit.MILLISECONDS)
    except Py4JJavaError:
        if job.isDone():
            raise
        job.cancel(True)
        raise EnvironmentFailure(
            f"the cluster provided no executor within {timeout_s:g} s",
            where=context.master,
            hint="check that a worker has a free core and spark.executor.memory, and can connect to spark.driver.host; "
            f"to wait longer, pass --conf {EXECUTOR_TIMEOUT}=SECONDS",
        ) from None


def check_executors(spark: SparkSession, locations: Sequence[Location]) -> None:
    """Checks that a cluster's current executors have this version of the package, and see the local `locations`.

    Raises EnvironmentFailure for the package, and UsageError for a path.
    """
    if is_local(spark.sparkContext.master):
        return
    with ExitStack() as stack:
        markers = {_marker(at.local.absolute(), stack): at for at in locations if at.local}
        results = _inspect_executors(spark, list(markers))
    for host, version, invisible in results:
        if version != __version__:
            found = f"has pytest-kcontroller {version}" if version else "cannot import pytest-kcontroller"
            raise EnvironmentFailure(
                f"the Spark executor on {host} {found}",
                hint=f"install pytest-kcontroller[reports] {__version__} on every worker, "
                "and select its Python with --conf spark.pyspark.python=PATH",
            )
        if invisible:
            raise UsageError(
                f"the Spark executor on {host} cannot see this local path",
                where=str(markers[invisible[0]]),
                hint="use a URL such as hdfs://HOST/PATH, or a directory that every worker mounts at the same path",
            )


def _marker(path: Path, stack: ExitStack) -> str:
    """A file that an executor sees if it shares `path`. It may have a directory of the same name on its own disk."""
    existing = next(candidate for candidate in (path, *path.parents) if os.path.exists(candidate))  # noqa: PTH110 - never raises
    with suppress(OSError):
        if existing == path and (entry := next(path.iterdir(), None)):
            return str(entry)
        return stack.enter_context(tempfile.NamedTemporaryFile(prefix=".kcontroller-", dir=existing)).name
    return str(existing)


def _inspect_executors(spark: SparkSession, paths: Sequence[str]) -> list[tuple[str, str | None, list[str]]]:
    """Runs one task per core. Each returns its host, its version of the package, and the paths that it cannot see."""
    from py4j.protocol import Py4JJavaError

    def inspect(_: int) -> tuple[str, str | None, list[str]]:
        # A nested function is sent by value, so it runs without this package.
        try:
            import kcontroller_reports  # noqa: F401
            from pytest_kcontroller import __version__ as installed
        except ImportError:
            return socket.gethostname(), None, []
        return socket.gethostname(), installed, [path for path in paths if not os.path.lexists(path)]

    context = spark.sparkContext
    tasks = context.defaultParallelism
    try:
        return context.parallelize(range(tasks), tasks).map(inspect).collect()
    except Py4JJavaError as error:
        reason = str(error.java_exception).partition("\n")[0]
        raise EnvironmentFailure(
            f"the Spark executors cannot run {context.pythonExec}: {reason}",
            hint="every worker needs the driver's minor version of Python; select it with --conf spark.pyspark.python=PATH",
        ) from error
