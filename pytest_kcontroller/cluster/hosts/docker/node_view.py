"""What the built-in nodes of one cluster get from this machine, and how a user learns about it."""

import importlib.metadata
import os
from dataclasses import dataclass, field
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.conftests import locations
from pytest_kcontroller.cluster.hosts.docker.layout import MAX_LINK_MOUNTS, Layout
from pytest_kcontroller.cluster.hosts.docker.missed_changes import MissedChanges
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode
from pytest_kcontroller.plugin.importing import current_directory, root
from pytest_kcontroller.utils.wording import pluralize

_OPTIONS = f"--node-requirements (pytest: --kc-node-requirements) or ${contents.REQUIREMENTS_VARIABLE}"
_SETTINGS = f"kc_node_requirements in pytest's configuration, or pass it with {_OPTIONS}"
_NAME_THE_PROJECT = (
    "to let the nodes read the whole project, set `kc_node_requirements = .` in pytest's configuration, or pass "
    f"its path with {_OPTIONS}"
)
WHERE_NODES_WRITE = "a node can write only to named paths in or beside a plugin's module or package"
MAX_LISTED = 20
_USER_VARIABLES = ("HOME", "USER", "LOGNAME")


@dataclass
class NodeView:
    """`copies` maps the local path of each copied package to its path in a node."""

    layout: Layout
    copies: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._changes = MissedChanges(self.layout)

    @property
    def writable(self) -> dict[str, str]:
        return {str(path): str(path) for path in self.layout.mounts.with_mode(Mode.WRITABLE)} | self.copies

    @property
    def read_only(self) -> dict[str, str]:
        return {str(path): str(path) for path in self.layout.mounts.with_mode(Mode.READ_ONLY)}

    @property
    def environment(self) -> dict[str, str]:
        of_user = {name: os.environ[name] for name in _USER_VARIABLES if name in os.environ}
        return of_user | contents.passed_variables() | self.layout.variables | {"PYTHONDONTWRITEBYTECODE": "1"}

    @property
    def directory(self) -> Path | None:
        """The working directory, if relative paths must lead to named data."""
        has_data = any(path.suffix != ".py" for path in contents.named_paths())
        return current_directory() if has_data else None

    def advise_on_file(self) -> str:
        """Returns the remedy for a file that the nodes lack."""
        if self.layout.mounts.shows(root()):
            return f"the nodes can read the whole project, so add a path outside it to {_SETTINGS}"
        return _NAME_THE_PROJECT

    def advise_on_module(self, module: str) -> str:
        """Returns the remedy for a module that the nodes lack: to name the project, a distribution or a path."""
        top = module.partition(".")[0]
        path = _module_path(top)
        if path is None:
            return f"install it here, and add its distribution to {_SETTINGS}"
        is_library = any(part in contents.SITE_DIRS for part in path.parts)
        if is_library or not path.resolve().is_relative_to(root().resolve()):
            names = importlib.metadata.packages_distributions().get(top, ())
            wanted = " ".join(sorted({name.lower() for name in names if name}))
            return f"add `{wanted or path}` to {_SETTINGS}"
        return f"add `{path}` to {_SETTINGS}" if self.layout.mounts.shows(root()) else _NAME_THE_PROJECT

    def describe_mounts(self) -> str:
        """Lists the mounts with their modes."""
        lines = [f"  {path} ({mode})" for path, mode in self.layout.mounts.items()]
        if not lines:
            return "the nodes mount none of the project's files, and have only its modules"
        if len(lines) > MAX_LISTED:
            lines[MAX_LISTED:] = [f"  and {len(lines) - MAX_LISTED} more"]
        return "\n".join(["the nodes mount:", *lines])

    def notes(self) -> list[str]:
        """Returns the notes on what the nodes could not see so far."""
        notes = self._changes.notes()
        if skipped := self.layout.skipped_links:
            notes.append(
                f"the nodes cannot follow {pluralize(len(skipped), 'link')} in the named directories, because at most "
                f"{MAX_LINK_MOUNTS} targets are mounted; name {os.path.commonpath(skipped)} in the node requirements"
            )
        return notes


def _module_path(name: str) -> Path | None:
    """Returns the directory or file from which this process imports a top-level module."""
    spec = contents.locate(name)
    return None if spec is None else next((path for path, _ in locations(spec)), None)
