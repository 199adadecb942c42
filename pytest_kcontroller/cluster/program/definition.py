"""Describes a user's program that runs as the nodes."""

import signal
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from pytest_kcontroller.cluster.capabilities import (
    CONTAINERS,
    ENSEMBLE_LINK_CAPABILITIES,
    MAIN_PROCESSES,
    PEERS,
    PROGRAM_CAPABILITIES,
    WITHOUT_KRAFT,
    Capability,
)
from pytest_kcontroller.cluster.program.accounts import Account, account_of, can_switch_user, current_user
from pytest_kcontroller.cluster.program.command import missing_script_hint, shell_syntax_hint
from pytest_kcontroller.cluster.program.placeholders import NAMED_PORT, Placeholders
from pytest_kcontroller.cluster.program.ready import Ready
from pytest_kcontroller.cluster.program.templates import Template
from pytest_kcontroller.utils.secret_values import hide_secrets, hide_secrets_in_words

BUILTIN_ONLY_KEYS = (
    "log_dirs",
    "assignment",
    "assignment_fallback",
    "selectors",
    "plugin_limit_s",
    "strict_policies",
    "plugin_defaults",
    "kafka_compat",
    "mutant",
    "config",
    "security",
)
"""Cluster settings that do not apply to a user's program."""
PEERS_HINT = "use {peers} in its command or env, or publish {advertise}"
"""The hint for a fault that needs links between the program's nodes."""
SIGNALS = ("SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2")
KILL_MODES = ("all", "mixed")
RESPAWN_S = 0.5
"""The delay before a respawn, so that a program that always crashes does not use all the CPU."""
READY_S = 30.0
STOP_S = 10.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Program:
    """A user's program. Strings may contain PLACEHOLDERS in braces.

    `command` runs without a shell in `directory`, by default the current one. With `image`, each node is a container,
    and both override the image's defaults. `ready_s` and `stop_s` are the unscaled timeouts for start-up and for
    exiting after `stop_signal`.
    """

    command: tuple[str, ...]
    image: str = ""
    env: Mapping[str, str] = field(default_factory=dict)
    directory: str = ""
    ready: Ready = field(default_factory=lambda: Ready("session"))
    ready_s: float = READY_S
    stop_signal: str = "SIGTERM"
    stop_s: float = STOP_S
    respawn: bool = False
    """Restart a node that exits unexpectedly, as systemd and Kubernetes do."""
    ports: tuple[str, ...] = ()
    """The names of the ports that each node has besides `{port}`."""
    templates: tuple[Template, ...] = ()
    user: str = ""
    """The user that the nodes run as, if the harness is root."""
    kill_mode: str = "all"
    """`all` processes receive `stop_signal`, or only the main one, whose exit then kills the rest (`mixed`)."""
    template_directory: str = ""
    """Where the templates of an `image` were read, because `directory` is in the container."""

    @property
    def signal(self) -> signal.Signals:
        return signal.Signals[self.stop_signal]

    @property
    def description(self) -> dict[str, object]:
        """The description for run.json. It omits environment values and the templates' text, which may be secrets."""
        return {
            "command": hide_secrets_in_words(self.command),
            **({"image": self.image} if self.image else {}),
            "env": sorted(self.env),
            "directory": self.directory if self.image else str(self.cwd),
            "ready": hide_secrets(str(self.ready)),
            "stop_signal": self.stop_signal,
            "respawn": self.respawn,
            **({"kill_mode": self.kill_mode} if self.kill_mode != "all" else {}),
            **({"ports": list(self.ports)} if self.ports else {}),
            **({"templates": [template.path for template in self.templates]} if self.templates else {}),
            **({"template_directory": self.template_directory} if self.template_directory else {}),
            **({"user": self.user if self.switches_user else current_user()} if self.user else {}),
        }

    @property
    def switches_user(self) -> bool:
        return bool(self.user) and can_switch_user()

    @property
    def account(self) -> Account | None:
        """The user of this machine to switch to, if any. Docker looks up the user of an `image`."""
        return account_of(self.user) if self.switches_user and not self.image else None

    def uses(self, placeholder: str) -> bool:
        """Returns True if the command, the environment or a template uses a placeholder: `port:pg`, `port:NAME`, `zk`."""
        in_texts = any(placeholder in Placeholders.used(text) for text in (*self.command, *self.env.values()))
        return in_texts or any(placeholder in template.used for template in self.templates)

    @property
    def capabilities(self) -> tuple[Capability[object], ...]:
        """The capabilities of a cluster that runs this program. Links between nodes need a peer placeholder."""
        hosted = (CONTAINERS,) if self.image else (MAIN_PROCESSES, *ENSEMBLE_LINK_CAPABILITIES)
        linked = (PEERS,) if self.uses("peers") or self.uses("peer:N") or self.advertises else ()
        return (*PROGRAM_CAPABILITIES, *WITHOUT_KRAFT, *hosted, *linked)

    @property
    def shell_syntax_hint(self) -> str:
        """A hint if the command contains syntax that only a shell expands, and otherwise ""."""
        return shell_syntax_hint(self.command)

    @property
    def missing_script_hint(self) -> str:
        """A hint if the command names a script that is not in the working directory, and otherwise ""."""
        return "" if self.image else missing_script_hint(self.command, self.cwd)

    @property
    def undeclared_port_hint(self) -> str:
        """A hint if the program seems to use a named port although it has no `ports`, and otherwise ""."""
        found = None if self.ports else NAMED_PORT.search(" ".join((*self.command, *self.env.values())))
        return f"{found[0]} was passed as it is: if it is a placeholder, list its name in `ports`" if found else ""

    @property
    def listens(self) -> bool:
        """True if the program is given an address to listen on."""
        return any(map(self.uses, ("port", "peers", "peer:N")))

    @property
    def advertises(self) -> bool:
        """True if the program is given an address that all of its peers share."""
        return any(map(self.uses, ("advertise", "advertise:NAME", "peers:NAME")))

    @property
    def cwd(self) -> Path:
        return Path(self.directory or ".").absolute()
