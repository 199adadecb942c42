"""Runs a ZooKeeper server in a local JVM that listens on a free loopback port and dies with its owner."""

import shlex
import signal
from collections.abc import Sequence
from pathlib import Path
from signal import Signals
from typing import Self

from pytest_kcontroller.infra.jvm.class_data import ClassData
from pytest_kcontroller.infra.jvm.environment import jvm_environment
from pytest_kcontroller.infra.jvm.java import fetch_zookeeper, find_java, in_properties, zookeeper_classpath
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.ports import TICK_MS, EnsembleMember, ReservedPort
from pytest_kcontroller.infra.zookeeper.server import JVM_OPTIONS, SNAP_COUNT, ZooKeeper
from pytest_kcontroller.model.cluster import MAX_SESSION_MS, Address

STOP_S = 5.0
TERMINATED = 128 + signal.SIGTERM
"""The exit status of a JVM that shut down cleanly on SIGTERM."""
HEAP = "256m"
"""The JVM's heap size, enough for the few znodes of a test."""
_JVM = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-Xms64m")

_CONFIG = """\
tickTime={tick_ms}
minSessionTimeout={min_ms}
maxSessionTimeout={max_ms}
dataDir={data}
dataLogDir={log_data}
clientPort={port}
clientPortAddress=127.0.0.1
maxClientCnxns=0
admin.enableServer=false
4lw.commands.whitelist=*
snapCount={snap_count}
"""

_LOG4J = """\
rootLogger.level = info
rootLogger.appenderRef.out.ref = out
appender.out.type = Console
appender.out.name = out
appender.out.layout.type = PatternLayout
appender.out.layout.pattern = %d{ISO8601} %-5p %c{1} - %m%n
"""

_LOG4J_1 = """\
log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d{ISO8601} %-5p %c{1} - %m%n
"""


class EmbeddedZooKeeper(ZooKeeper):
    """One server in a local JVM. Use `start` for a standalone server; an Ensemble constructs and launches its own."""

    def __init__(
        self,
        directory: Path,
        *,
        log: Path,
        tick_ms: int = TICK_MS,
        cleanup: Path | None = None,
        txn_log: Path | None = None,
        heap: str = HEAP,
        member: EnsembleMember | None = None,
        config: Sequence[str] = (),
        jvm: Sequence[str] = (),
    ) -> None:
        """See `start`. `member` is None if standalone. `cleanup` replaces `directory` as the one to remove."""
        java = find_java()
        classpath = zookeeper_classpath()
        self.directory = directory.absolute()
        log_data = self.directory / "data" if txn_log is None else txn_log.absolute()
        self._port = ReservedPort()
        snapshots = self.directory / "data" / "version-2"
        super().__init__(Address("127.0.0.1", self._port.number), log_data / "version-2", log, snapshots)
        self._cleanup = cleanup or self.directory
        self._process: Supervised | None = None
        self.directory.mkdir(parents=True, exist_ok=True)
        self._classes = ClassData.of("zookeeper", java, classpath, self.directory)
        self._config = self.directory / "zoo.cfg"
        standalone = _configuration(self.directory, log_data, self._port.number, tick_ms)
        _write_files(self._config, standalone, member, config)
        self._java = [str(java), *_JVM, f"-Xmx{heap}", *jvm], _main(classpath, self.directory, self._config)

    @classmethod
    async def start(
        cls,
        directory: Path,
        *,
        log: Path,
        tick_ms: int = TICK_MS,
        txn_log: Path | None = None,
        heap: str = HEAP,
        config: Sequence[str] = (),
        jvm: Sequence[str] = (),
    ) -> Self:
        """Starts a standalone server and waits until it responds to `srvr`.

        `directory` is created if missing, and removed if this process dies; a transaction log under `txn_log` survives.
        `heap` is the value of -Xmx, `config` has lines that override zoo.cfg, and `jvm` has further JVM options.

        Raises StartError (immediately if the JVM exits), or what find_java and zookeeper_classpath raise.
        """
        server = cls(directory, log=log, tick_ms=tick_ms, txn_log=txn_log, heap=heap, config=config, jvm=jvm)
        try:
            await server.launch()
            await server.wait_serving()
        except BaseException:
            await server.kill()
            server.close()
            raise
        return server

    @property
    def _command(self) -> list[str]:
        before, after = self._java
        return [*before, *self._classes.options, *after]

    @property
    def _shell_command(self) -> str:
        return shlex.join(self._command)

    async def _launch(self) -> None:
        await fetch_zookeeper()
        self._process = await Supervised.start(
            "ZooKeeper", self._command, log=self.log, cwd=self.directory, env=jvm_environment(), cleanup=[self._cleanup]
        )

    @property
    def _current_process(self) -> object:
        return self._process

    async def _wait_ended(self) -> tuple[object, str]:
        assert self._process is not None
        process = self._process
        return process, f"the JVM exited with status {await process.wait()}"

    def _exit_reason(self) -> str | None:
        status = None if self._process is None else self._process.returncode
        return None if status is None else f"the JVM exited with status {status}"

    @property
    def _pid(self) -> int | None:
        return None if self._process is None else self._process.pid

    async def signal(self, number: Signals) -> None:
        if self._process is not None:
            self._process.signal(number)

    def process_state(self) -> str | None:
        return None if self._process is None else self._process.state()

    async def _stop(self) -> None:
        if self._process is not None:
            status = await self._process.stop(scaled(STOP_S + self._classes.write_timeout_s))
            if status == TERMINATED:
                self._classes.keep()
        self.close()

    async def _kill(self) -> None:
        if self._process is not None:
            await self._process.kill()

    def close(self) -> None:
        """Releases the server's port, after which it must not be launched again. Idempotent."""
        self._port.release()


def _write_files(config: Path, standalone: str, member: EnsembleMember | None, overrides: Sequence[str]) -> None:
    """Writes the files that the server reads at each start."""
    directory = config.parent
    defaults = standalone if member is None else standalone + member.configuration
    config.write_text(defaults + "".join(f"{line}\n" for line in overrides), encoding="latin-1")
    if member is not None:
        (directory / "data").mkdir(exist_ok=True)
        (directory / "data" / "myid").write_text(f"{member.number}\n", encoding="ascii")
    (directory / "log4j2.properties").write_text(_LOG4J, encoding="utf-8")
    (directory / "log4j.properties").write_text(_LOG4J_1, encoding="utf-8")  # Debian's ZooKeeper has log4j 1.2


def _configuration(directory: Path, log_data: Path, port: int, tick_ms: int) -> str:
    return _CONFIG.format(
        tick_ms=tick_ms,
        min_ms=2 * tick_ms,
        max_ms=MAX_SESSION_MS,
        snap_count=SNAP_COUNT,
        data=in_properties(directory / "data"),
        log_data=in_properties(log_data),
        port=port,
    )


def _main(classpath: str, directory: Path, config: Path) -> list[str]:
    return [
        *JVM_OPTIONS,
        f"-Dlog4j2.configurationFile={directory / 'log4j2.properties'}",
        f"-Dlog4j.configuration=file:{directory / 'log4j.properties'}",
        *("-cp", classpath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(config)),
    ]
