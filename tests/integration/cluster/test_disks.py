"""Node disks on every backend: a failed disk keeps its data, and a wiped one is empty."""

from typing import Any

import pytest

from pytest_kcontroller.cluster.capabilities import DISKS, REPORTS
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from tests.integration.cluster.conftest import on_sim_and_process, on_those_with


@pytest.mark.slow
@on_those_with([DISKS, REPORTS])  # Kafka brokers share this code with built-in nodes
def test_repair_restores_files_and_wipe_removes_them(on_backend: Any) -> None:
    async def script(cluster: Cluster) -> None:
        disks = cluster.capability(DISKS)
        await cluster.kill(1)
        before = dict(disks.files(1))
        assert before
        (name,) = disks.log_dirs_of(1)
        disks.fail_log_dir(1, name)
        assert disks.log_dirs_of(1) == {}
        assert disks.files(1) == before
        disks.repair_log_dir(1, name)
        assert disks.files(1) == before
        disks.fail_log_dir(1, name)
        disks.wipe(1)
        assert disks.files(1) == {}
        disks.repair_log_dir(1, name)
        assert disks.files(1) == {}
        await cluster.restart(1)
        assert disks.files(1)

    on_backend(script)


@pytest.mark.slow
@on_sim_and_process
@pytest.mark.parametrize(
    ("log_dirs", "name", "message"),
    [
        (2, "log-dir-2", "node 1 has no log directory 'log-dir-2'; there are: log-dir-0, log-dir-1"),
        (
            1,
            "log-dir-0",
            "node 1 has only one log directory, which is its whole disk\n"
            "  -> use the name '', or start the cluster with more",
        ),
    ],
    ids=["of-several", "of-one"],
)
def test_rejects_an_unknown_or_already_failed_log_dir(on_backend: Any, log_dirs: int, name: str, message: str) -> None:
    async def script(cluster: Cluster) -> None:
        disks = cluster.capability(DISKS)
        for operation in (disks.fail_log_dir, disks.repair_log_dir):
            with pytest.raises(UsageError) as caught:
                operation(1, name)
            assert str(caught.value).startswith(message)
        if log_dirs > 1:
            disks.fail_log_dir(1, "log-dir-0")
            with pytest.raises(EnvironmentFailure, match="log-dir-0 of node 1 has already failed"):
                disks.fail_log_dir(1, "log-dir-0")
            disks.repair_log_dir(1, "log-dir-0")
        assert len(disks.log_dirs_of(1)) == log_dirs

    on_backend(script, log_dirs=log_dirs)
