"""The processes of one Kafka-compatible node: a JVM that the harness starts, or the user's command or image."""

import signal
from collections.abc import Callable
from pathlib import Path

from pytest_kcontroller.broker.log_dir import log_dir_names
from pytest_kcontroller.cluster.hosts.base import Machine, ProcessSpec
from pytest_kcontroller.cluster.network.sockets import LISTEN, ip_sockets, socket_inodes
from pytest_kcontroller.cluster.nodes.program.processes import MultiProcessNode
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.errors import StartError
from pytest_kcontroller.infra.jvm.environment import jvm_environment
from pytest_kcontroller.infra.kafka.broker import START_S, BrokerFiles, BrokerSettings, exit_reason
from pytest_kcontroller.infra.kafka.sources import with_properties
from pytest_kcontroller.infra.supervision.signalling import send

OnExit = Callable[[int, int], None]


class KafkaNode(SupervisedNode):
    def __init__(self, files: BrokerFiles, machine: Machine, run: Path, on_exit: OnExit) -> None:
        super().__init__(machine, run, on_exit, start_s=START_S)
        # A controlled shutdown would wait for a controller that is also stopping.
        self.shutdown_signal = signal.SIGKILL
        self.data = files.directory / "logs"
        self.log_dirs = log_dir_names(files.log_dirs)
        self._files = files

    def _prepare(self) -> None:
        self._files.write()

    def start_error(self, phase: str, seconds: float) -> StartError:
        return super().start_error(phase if self.alive else exit_reason(self._status, self.log), seconds)

    def partitions(self, log_dir: Path) -> list[str]:
        names = sorted(path.name for path in log_dir.iterdir()) if log_dir.is_dir() else []
        return [name for name in names if name.rpartition("-")[2].isdigit()]

    def listeners(self, port: int | None = None) -> list[int]:
        """Returns the node's processes that listen on this or any port, and those that this user may not inspect."""
        inodes = {sock.inode for sock in ip_sockets("tcp") if sock.state == LISTEN and port in (None, sock.local[1])}

        def may_listen(pid: int) -> bool:
            try:
                return not inodes.isdisjoint(socket_inodes(pid))
            except PermissionError:
                return True

        return list(filter(may_listen, self.machine.pids()))


class JarsNode(KafkaNode):
    """Runs the class kafka.Kafka."""

    def __init__(self, settings: BrokerSettings, machine: Machine, run: Path, on_exit: OnExit) -> None:
        super().__init__(settings, machine, run, on_exit)
        self._settings = settings

    @property
    def _spec(self) -> ProcessSpec:
        return ProcessSpec(command=self._settings.command, log=self.log, env=jvm_environment())


class CommandNode(KafkaNode, MultiProcessNode):
    """Runs a command, which may be a wrapper script: signals reach all of its processes."""

    def __init__(self, words: list[str], files: BrokerFiles, machine: Machine, run: Path, on_exit: OnExit) -> None:
        super().__init__(files, machine, run, on_exit)
        self._command = with_properties(words, files.properties_file)
        self._cwd = Path.cwd()

    @property
    def _spec(self) -> ProcessSpec:
        env = {"PYTHONUNBUFFERED": "1", **jvm_environment(), **self._files.script_environment}
        return ProcessSpec(command=self._command, log=self.log, env=env, cwd=self._cwd)

    @property
    def _zookeeper(self) -> str:
        return self._files.zookeeper


class ImageNode(CommandNode):
    """Runs a command in a container, which inherits none of this machine's JVM options."""

    @property
    def _spec(self) -> ProcessSpec:
        return ProcessSpec(command=self._command, log=self.log, env=self._files.script_environment)

    def request_exit(self, number: signal.Signals) -> None:
        """Spares a wrapper script the stop signal, because its exit would end the container and kill the broker."""
        if number != signal.SIGKILL and (brokers := self.listeners()):
            self.exit_requested = True
            send(number, brokers)
        else:
            super().request_exit(number)
