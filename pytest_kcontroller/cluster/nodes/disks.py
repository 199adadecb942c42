"""The data directories of real nodes: listing them, wiping them and failing their log directories."""

import contextlib
import os
import shutil
from collections.abc import Collection, Mapping
from pathlib import Path

from pytest_kcontroller.cluster.capabilities import Disks
from pytest_kcontroller.cluster.nodes import disk_faults
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.cluster.usage_errors import already_failed, check_log_dir
from pytest_kcontroller.errors import EnvironmentFailure, UsageError


class NodeDisks(Disks):
    def __init__(self, nodes: Mapping[int, SupervisedNode]) -> None:
        self._nodes = nodes

    def files(self, node: int) -> Mapping[str, int]:
        root = disk_faults.contents(self._nodes[node].data)
        moved = {disk_faults.contents(root / name).name: name for name in self._nodes[node].log_dirs if name}
        sizes: dict[Path, int] = {}
        # Unlike rglob, os.walk skips a directory that a running node has just deleted.
        for path in (Path(directory, name) for directory, _, names in os.walk(root) for name in names):
            if path.is_file() and not path.is_symlink() and path.name not in moved.values():
                first, *rest = path.relative_to(root).parts
                with contextlib.suppress(FileNotFoundError):  # a running node has just renamed it
                    sizes[Path(moved.get(first, first), *rest)] = path.stat().st_size
        return {str(path): sizes[path] for path in sorted(sizes)}

    def wipe(self, node: int) -> None:
        process = self._nodes[node]
        if process.alive:
            raise UsageError(f"node {node} is running, so its disk cannot be wiped", hint="kill it first")
        process.machine.free_disk()
        for name in ("", *process.log_dirs):
            disk_faults.repair(process.data / name)
        for path in list(process.data.iterdir()) if process.data.is_dir() else []:
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()

    def log_dirs_of(self, node: int) -> Mapping[str, Collection[str]]:
        process = self._nodes[node]
        if disk_faults.has_failed(process.data):
            return {}
        paths = {name: process.data / name for name in process.log_dirs}
        return {name: process.partitions(path) for name, path in paths.items() if not disk_faults.has_failed(path)}

    def fail_log_dir(self, node: int, name: str) -> None:
        path = self._log_dir(node, name)
        if name not in self.log_dirs_of(node):
            raise EnvironmentFailure(already_failed(name, node), where=str(self._nodes[node].data))
        disk_faults.fail(path)

    def repair_log_dir(self, node: int, name: str) -> None:
        disk_faults.repair(self._log_dir(node, name))

    def _log_dir(self, node: int, name: str) -> Path:
        check_log_dir(node, name, self._nodes[node].log_dirs)
        return self._nodes[node].data / name
