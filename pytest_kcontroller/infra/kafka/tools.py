"""Runs a Kafka release's command-line tools, such as `kafka-topics`, whose class names vary between releases."""

import zipfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.jvm.environment import OPTIONS_NOTICE, jvm_environment
from pytest_kcontroller.infra.kafka.broker import JVM, kafka_classes
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import within

TOOL_S = 120.0
STOP_S = 2.0

TOOLS: Mapping[str, tuple[str, ...]] = {
    "kafka-log-dirs": ("org.apache.kafka.tools.LogDirsCommand", "kafka.admin.LogDirsCommand"),
    "kafka-topics": ("org.apache.kafka.tools.TopicCommand", "kafka.admin.TopicCommand"),
    "kafka-reassign-partitions": (
        "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
        "kafka.admin.ReassignPartitionsCommand",
    ),
    "kafka-leader-election": ("org.apache.kafka.tools.LeaderElectionCommand", "kafka.admin.LeaderElectionCommand"),
    "kafka-preferred-replica-election": ("kafka.admin.PreferredReplicaLeaderElectionCommand",),
    "kafka-configs": ("kafka.admin.ConfigCommand",),
    "kafka-delete-records": ("org.apache.kafka.tools.DeleteRecordsCommand", "kafka.admin.DeleteRecordsCommand"),
    "kafka-broker-api-versions": (
        "org.apache.kafka.tools.BrokerApiVersionsCommand",
        "kafka.admin.BrokerApiVersionsCommand",
    ),
}
"""Maps each script in Kafka's distribution to its main classes, newest first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Tool:
    """A tool of the release `version`, whose jars are in `jars`. `name` is a script such as `kafka-topics`, or a class."""

    name: str
    version: str
    java: Path
    jars: Path

    async def run(self, arguments: Sequence[str], directory: Path, timeout_s: float = TOOL_S) -> str:
        """Runs the tool in `directory` and returns its output. Raises UsageError, or EnvironmentFailure if it fails."""
        log_config = directory / "log4j.properties"
        output_file = directory / "output"
        log_config.write_text("log4j.rootLogger=OFF\n", encoding="utf-8")
        classpath = f"{self.jars}/*"
        classes = kafka_classes(self.java, classpath).mapping
        jvm = (*JVM, "-Xmx256m", *classes, f"-Dlog4j.configuration={log_config.as_uri()}")
        command = [str(self.java), *jvm, "-cp", classpath, main_class(self.name, self.jars), *arguments]
        process = await Supervised.start(
            self.name, command, log=output_file, cwd=directory, env=jvm_environment(), cleanup=[directory]
        )
        try:
            async with within(scaled(timeout_s)):
                status = await process.wait()
            outcome = f"exited with status {status}"
        except TimeoutError:
            status = None
            outcome = f"did not finish within {scaled(timeout_s):g} s"
        finally:
            await process.stop(STOP_S)
        output = OPTIONS_NOTICE.sub("", output_file.read_text(errors="replace"))
        if status != 0:
            raise EnvironmentFailure(f"{self.name} of Kafka {self.version} {outcome}; output:\n{output}")
        return output


def main_class(tool: str, jars: Path) -> str:
    """Returns the main class of a script, or a class name as is. Raises UsageError if the release lacks the tool."""
    if tool not in TOOLS:
        if "." in tool:
            return tool
        raise UsageError(f"unknown Kafka tool {tool!r}", hint=f"use one of {', '.join(TOOLS)}, or a class name")
    for name in TOOLS[tool]:
        if f"{name.replace('.', '/')}.class" in _classes(jars):
            return name
    raise UsageError(f"the release in {jars} has no {tool}", hint="try an older or newer release")


@lru_cache(maxsize=16)
def _classes(jars: Path) -> frozenset[str]:
    found: set[str] = set()
    for jar in jars.glob("kafka*.jar"):
        with zipfile.ZipFile(jar) as archive:
            found.update(name for name in archive.namelist() if name.endswith("Command.class"))
    return frozenset(found)
