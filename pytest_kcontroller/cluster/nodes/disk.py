"""The data directory of a real node: listing it, wiping it and failing its log directories."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Callable
from pathlib import Path

from pytest_kcontroller.broker.log_dir import log_dir_names
from pytest_kcontroller.cluster.nodes import disk_faults
from pytest_kcontroller.cluster.usage_errors import already_failed, check_log_dir
from pytest_kcontroller.errors import EnvironmentFailure


class NodeDisk:
    """Implements `capabilities.Disks` for one node. `partitions` lists the partitions in a log directory."""

    def __init__(
        self, node: int, root: Path, log_dirs: int = 1, partitions: Callable[[Path], list[str]] = lambda _: []
    ) -> None:
        self._node, self._root, self._partitions = node, root, partitions
        self._names = log_dir_names(log_dirs)

    def files(self) -> dict[str, int]:
        root = disk_faults.contents(self._root)
        moved = {disk_faults.contents(root / name).name: name for name in self._names if name}
        sizes: dict[Path, int] = {}
        for path in root.rglob("*"):
            if path.is_file() and not path.is_symlink() and path.name not in moved.values():
                first, *rest = path.relative_to(root).parts
                with contextlib.suppress(FileNotFoundError):  # a running node has just renamed it
                    sizes[Path(moved.get(first, first), *rest)] = path.stat().st_size
        return {str(path): sizes[path] for path in sorted(sizes)}

    def wipe(self) -> None:
        for name in ("", *self._names):
            disk_faults.repair(self._root / name)
        for path in list(self._root.iterdir()) if self._root.is_dir() else []:
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()

    def log_dirs(self) -> dict[str, list[str]]:
        if disk_faults.has_failed(self._root):
            return {}
        paths = {name: self._root / name for name in self._names}
        return {name: self._partitions(path) for name, path in paths.items() if not disk_faults.has_failed(path)}

    def fail_log_dir(self, name: str) -> None:
        check_log_dir(self._node, name, self._names)
        if name not in self.log_dirs():
            raise EnvironmentFailure(already_failed(name, self._node), where=str(self._root))
        disk_faults.fail(self._root / name)

    def repair_log_dir(self, name: str) -> None:
        check_log_dir(self._node, name, self._names)
        disk_faults.repair(self._root / name)
