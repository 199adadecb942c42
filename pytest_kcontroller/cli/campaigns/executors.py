"""The option `--executor` of `hunt`, `compare` and `campaign run`, and the executor that it selects."""

import argparse
import importlib.util
import math
from collections.abc import Iterator
from contextlib import contextmanager

from kcontroller_chaos import backends
from pytest_kcontroller.cli import arguments
from pytest_kcontroller.errors import MissingExtraError, NotOnThisBackend, UsageError
from pytest_kcontroller.runtime.garbage import long_lived
lazy from kcontroller_chaos.search import Executor, InProcessExecutor, LocalExecutor
lazy from kcontroller_reports.spark.executor import SparkExecutor
lazy from kcontroller_reports.spark.session import spark_session
lazy from pytest_kcontroller.cli.campaigns.spreading import SpreadingExecutor
lazy from pytest_kcontroller.cli.output.screen import Screen

LOCAL = "local"
SPARK = "spark"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    text = "where simulated seeds run; spark writes those that held to a shard summary (default: %(default)s)"
    parser.add_argument("--executor", choices=(LOCAL, SPARK), default=LOCAL, help=text)
    arguments.add_spark_options(parser)


def check(args: argparse.Namespace, backend: str) -> None:
    """Raises UsageError if the options contradict each other or the backend, or if Spark is not installed."""
    if args.executor != SPARK:
        if args.master is not None or args.conf:
            option = "--conf" if args.master is None else "--master"
            raise UsageError("applies only to Spark", where=option, hint=f"add --executor {SPARK}")
        return
    if not backends.backend(backend).simulated:
        hint = f"use --backend {backends.simulated().name}, or remove --executor"
        raise NotOnThisBackend(f"backend {backend!r} cannot run on Spark", where="--executor", hint=hint)
    arguments.spark_options(args)
    if importlib.util.find_spec("pyspark") is None:
        raise MissingExtraError(f"--executor {SPARK}", "reports")


def preload(backend: str | None) -> None:
    """Imports what the runs need. Users' plugins load later, so that their files are still flushed at exit."""
    with long_lived():
        from kcontroller_chaos import catalogue, search  # noqa: F401

        catalogue.load_catalogue(installed=False)
        if backend == backends.simulated().name:
            backends.simulated().load()


def flags(args: argparse.Namespace) -> list[str]:
    """Returns the options that select the same executor again. `--conf` is omitted, because it may hold secrets."""
    if args.executor != SPARK:
        return []
    return ["--executor", SPARK, *(["--master", args.master] if args.master else [])]


@contextmanager
def chosen(
    args: argparse.Namespace,
    screen: Screen,
    *,
    local_jobs: int | None = None,
    max_runs: int | None = None,
    in_process: bool = False,
    pack: bool = True,
) -> Iterator[Executor]:
    """Yields the executor that the options select.

    `local_jobs` is the default of `--jobs` without Spark. If it is None, the jobs grow to all cores, as far as
    `max_runs` and `--max-seconds` leave work for them. With `in_process`, a single job needs no worker process.
    `pack` is that of `SparkExecutor`.
    """
    if args.executor != SPARK:
        jobs = args.jobs or local_jobs
        with LocalExecutor(jobs or 1) as workers:
            executor: Executor = InProcessExecutor() if in_process and workers.jobs == 1 else workers
            if jobs is None:
                executor = SpreadingExecutor(executor, workers, max_runs or math.inf, args.max_seconds or math.inf)
            yield executor
        return
    with spark_session("kcontroller seeds", **arguments.spark_options(args), tell=screen.print) as spark:
        on_spark = SparkExecutor(spark, jobs=args.jobs, pack=pack)
        try:
            yield on_spark
        finally:
            for path in on_spark.shard_summaries:
                screen.print(f"runs that held: {path}")
