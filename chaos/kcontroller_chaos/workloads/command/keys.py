"""The keys of the `command` workload, and their validation."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads.command.expect import expect_problem
from kcontroller_chaos.workloads.command.placeholders import CREDENTIALS, PLACEHOLDERS
from kcontroller_chaos.workloads.command.readiness import parse_client_ready
from kcontroller_chaos.workloads.workload import KEY, STOP_S, Workload
from pytest_kcontroller.cluster.program import InvalidProgramError, Program
from pytest_kcontroller.cluster.program.command import check_runnable, parse_environment, split_command
from pytest_kcontroller.cluster.program.definition import READY_S
from pytest_kcontroller.cluster.program.placeholders import Placeholders
from pytest_kcontroller.cluster.program.templates import Template, read_templates
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.security import has_sasl, has_tls
from pytest_kcontroller.utils.suggestions import nearest


@dataclass(frozen=True, kw_only=True)
class CommandKeys(Workload):
    """What a campaign says about a `command` workload. `Command` runs it."""

    command: str = parameter(help="the client's command line, split as by a shell but not run in one")
    final_command: str = parameter("", "the command line that reads the stored values at the end of the run")
    env: Mapping[str, str] = field(
        default_factory=dict, hash=False, metadata={"help": "additional environment variables"}
    )
    directory: str = parameter("", "working directory; empty means that of `[system]`, or else the current one")
    templates: tuple[str, ...] = parameter(
        (), "files that are written to `{dir}` before each start, with their placeholders replaced"
    )
    copies: int = field(default=1, metadata={KEY: "processes", "help": "copies of `command`", "least": 1, "most": 100})
    ready: str = parameter("", "a `log:`, `http:` or `command:` check for which the schedule waits")
    ready_s: float = parameter(READY_S, "time for each copy to meet `ready`", unit="s", least=0.1, most=3600)
    grace_s: float = field(
        default=STOP_S,
        metadata={KEY: "stop_s", "help": "time from SIGTERM to SIGKILL", "unit": "s", "least": 0, "most": 600},
    )
    respawn: bool = parameter(False, "restart a process that exits by itself, like systemd or Kubernetes")
    final_timeout_s: float = parameter(
        30, "timeout of `final_command`, including retries", unit="s", least=0.1, most=3600
    )
    skip_unread_nodes: bool = parameter(False, "accept a final read that fails on some nodes and succeeds on several")

    consumes: tuple[str, ...] = parameter((), "the `[[topics]]` whose records the client must process")
    group: str = parameter("", "its consumer group; needed only if several groups read one topic")
    catch_up_s: float = parameter(
        30, "time for a Kafka client to catch up, or to produce again, at the end", unit="s", least=0, most=3600
    )
    expect: tuple[Mapping[str, Any], ...] = field(
        default=(), hash=False, metadata={"help": "the messages that must arrive, with one table per topic or command"}
    )

    @property
    def catches_up(self) -> bool:
        """Whether the client's work is given, so that it gets `catch_up_s` after the other workloads have stopped."""
        return bool(self.consumes) or any(entry.get("source") or entry.get("messages") for entry in self.expect)

    @property
    def input_topics(self) -> set[str]:
        return {*self.consumes, *(entry["source"] for entry in self.expect if "source" in entry)}

    def check(self, topics: Mapping[str, int]) -> KeyProblem | None:
        for topic in self.consumes:
            if topic not in topics:
                return "consumes", f"{topic!r} is not one of [[topics]]", nearest(topic, topics)
        if len(set(self.consumes)) < len(self.consumes):
            return "consumes", "a topic is listed twice", "list each topic once"
        if problem := expect_problem(self.expect, topics):
            return "expect", *problem
        return None

    def partitions(self, topics: Mapping[str, int]) -> Sequence[TopicPartition]:
        expected = [entry[key] for entry in self.expect for key in ("source", "topic") if key in entry]
        alternatives = [name for entry in self.expect for name in entry.get("alternatives", ())]
        names = dict.fromkeys((*self.consumes, *expected, *alternatives))
        return [TopicPartition(topic, number) for topic in names for number in range(topics[topic])]

    def processes(self, partitions: object) -> int:
        return self.copies

    def uses(self, placeholder: str) -> bool:
        """Whether any key has the placeholder. The templates count once `check_with` has read them."""
        return placeholder in self.placeholders

    @property
    def placeholders(self) -> set[str]:
        """See `Placeholders.used`."""
        return {name for _, used in self.placeholders_by_key() for name in used}

    def placeholders_by_key(self) -> list[tuple[str, set[str]]]:
        in_texts = [(key, Placeholders.used(text)) for key, text in self._texts]
        return in_texts + [("templates", template.used) for template in self._templates]

    @property
    def _commands(self) -> list[tuple[str, str]]:
        """The command lines, each after its key."""
        final = [("final_command", self.final_command)] if self.final_command else []
        sinks = [("expect", entry["command"]) for entry in self.expect if "command" in entry]
        return [("command", self.command), *final, *sinks]

    @property
    def _texts(self) -> list[tuple[str, str]]:
        """The values that may have placeholders, each after its key."""
        return [*self._commands, ("ready", self.ready), *(("env", str(value)) for value in self.env.values())]

    @cached_property
    def _templates(self) -> list[Template]:
        """The files as `check_with` has read them. This is no field, because each field is a key."""
        return []

    def _cwd(self, program: Program | None) -> Path:
        if self.directory or program is None or program.image:
            return Path(self.directory).absolute()
        return program.cwd

    def check_with(self, program: Program | None, placeholders: Collection[str] = PLACEHOLDERS) -> KeyProblem | None:
        """Reads the templates. Returns the first problem when the nodes run `program`, or are brokers if it is None."""
        try:
            self._check(program, placeholders)
        except InvalidProgramError as error:
            return error.key, error.what, error.hint
        return None

    def check_credentials(self, security: str) -> KeyProblem | None:
        """Returns a problem if a cluster with this protocol has no value for a placeholder."""
        for key, used in self.placeholders_by_key():
            for name in (name for name in CREDENTIALS if name in used):
                if not (has_tls(security) if name == "ca_file" else has_sasl(security)):
                    hint = 'set `security` of the cluster, such as security = "SASL_SSL", or remove the placeholder'
                    return key, f"{{{name}}} has no value on a {security} listener", hint
        return None

    def _check(self, program: Program | None, placeholders: Collection[str]) -> None:
        if self.consumes and program is not None:
            raise InvalidProgramError("consumes", "the nodes of [system] have no Kafka records", "remove `consumes`")
        if self.expect and program is not None:
            raise InvalidProgramError("expect", "the nodes of [system] have no Kafka records", "remove `expect`")
        known = Placeholders(placeholders, ports=() if program is None else program.ports)
        env = parse_environment(self.env)
        ready = parse_client_ready(self.ready) if self.ready else None
        for key, text in self._texts:
            known.check(key, text)

        cwd = self._cwd(program)
        if "\0" in self.directory or not cwd.is_dir():
            hint = "a relative path starts at the current directory"
            raise InvalidProgramError("directory", f"there is no directory {cwd}", hint)
        self._templates[:] = read_templates(self.templates, cwd, known)
        self._check_addresses(program)
        self._check_own_values()

        probes = [("ready", ready.argument)] if ready is not None and ready.kind == "command" else []
        for key, text in (*self._commands, *probes):
            check_runnable(split_command(text, key=key), cwd, env, key=key)

    def _check_addresses(self, program: Program | None) -> None:
        if program is None or program.listens:
            return
        for key, used in self.placeholders_by_key():
            if addresses := used & {"nodes", "bootstrap"}:
                what = f"{{{min(addresses)}}} has the addresses of {{port}}, which [system] does not use"
                hint = f"use {{nodes:{program.ports[0]}}}" if program.ports else "pass {port} to the nodes' command"
                raise InvalidProgramError(key, what, hint)

    def _check_own_values(self) -> None:
        """Checks the placeholders that differ between copies."""
        keys_with_port = [key for key, used in self.placeholders_by_key() if "port" in used]
        if keys_with_port and not {"command", "env", "templates"}.intersection(keys_with_port):
            what = (
                "neither the command, env nor a template contains {port}, so the program does not know where to listen"
            )
            hint = 'pass {port} as an argument, or set env = { PORT = "{port}" }'
            raise InvalidProgramError(keys_with_port[0], what, hint)
        for template in self._templates:
            if self.copies > 1 and (own := template.used & {"port", "process"}):
                what = f"{template.path} has {{{min(own)}}}, which differs between the copies, but they share {{dir}}"
                raise InvalidProgramError("templates", what, "pass it in `command` or `env`")
