"""Measures the start of one JVM of Kafka 4 with both roles: with the harness's options, and with those of Kafka's image.

    python benchmarks/broker_start.py [--release 4.4.0] [--rounds 3]

The image `apache/kafka` runs kafka-server-start.sh with an archive that was written at a JVM's exit. This script uses
the same options and kind of archive, but the same Java, jars and logger for both, and no container.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import shutil
import signal
import statistics
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import psutil

from pytest_kcontroller.infra.jvm.java import find_java
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
from pytest_kcontroller.infra.kafka.kraft import KraftSettings
from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID
from pytest_kcontroller.infra.kafka.storage import format_storage
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort

IMAGE_OPTIONS = (
    *("-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"),
    *("-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15"),
)


def time_start(settings: KraftSettings, command: Sequence[str], stop: int = signal.SIGKILL) -> tuple[float, float]:
    """Returns the CPU seconds and the elapsed seconds until the server has started on a new disk."""
    shutil.rmtree(settings.config["log.dirs"], ignore_errors=True)
    asyncio.run(format_storage(settings, {}, None))
    started_s = time.perf_counter()  # noqa: TID251 - a benchmark measures real time
    with psutil.Popen(command, cwd=settings.directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        try:
            if not any(settings.started in line for line in process.stdout):
                raise SystemExit(f"Kafka did not start: {' '.join(command)}")
            return sum(process.cpu_times()[:2]), time.perf_counter() - started_s  # noqa: TID251
        finally:
            process.send_signal(stop)
            process.communicate()


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--release", default="4.4.0")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()

    jars = asyncio.run(release_jars(args.release, KafkaJarPaths.of()))
    client = ReservedPort()
    controller = ReservedPort()
    with tempfile.TemporaryDirectory() as directory:
        config = {
            "process.roles": "broker,controller",
            "listeners": f"PLAINTEXT://127.0.0.1:{client.number},CONTROLLER://127.0.0.1:{controller.number}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"{CONTROLLER_ID}@127.0.0.1:{controller.number}",
            "log.dirs": f"{directory}/data",
        }
        ours = KraftSettings(
            id=CONTROLLER_ID,
            zookeeper="",
            directory=Path(directory),
            config=config,
            version=args.release,
            java=find_java(),
            classpath=f"{jars}/*",
        )
        ours.write()
        os.environ["KCONTROLLER_CACHE"] = f"{directory}/cache"
        time_start(ours, ours.command)
        ours.classes.keep_lists([ours.directory])
        asyncio.run(ours.classes.archive_if_listed())

        program = [ours.log4j_option, "-cp", ours.classpath, "kafka.Kafka", str(ours.properties_file)]
        image = [str(ours.java), *IMAGE_OPTIONS]
        time_start(ours, [*image, "-XX:ArchiveClassesAtExit=image.jsa", *program], signal.SIGTERM)
        commands = {"image": [*image, "-XX:SharedArchiveFile=image.jsa", *program], "harness": ours.command}
        rounds = [{name: time_start(ours, command) for name, command in commands.items()} for _ in range(args.rounds)]

    for index, label in enumerate(("CPU", "elapsed")):
        image_s, harness_s = (statistics.median(times[name][index] for times in rounds) for name in commands)
        print(f"{label}: image {image_s:.1f} s, harness {harness_s:.1f} s, ratio {harness_s / image_s:.2f}")


if __name__ == "__main__":
    main()
