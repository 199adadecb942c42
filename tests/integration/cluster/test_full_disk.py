"""Stopping a cluster on a full disk loses the exported logs, but leaves nothing running."""

import asyncio
from pathlib import Path

import psutil
import pytest

from kcontroller_chaos.backends.process import new_run
from kcontroller_chaos.history.transactions import ZOOKEEPER
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper


@pytest.mark.slow
def test_failed_log_export_still_stops_everything(tmp_path: Path) -> None:
    async def run_and_stop() -> tuple[list[int | None], Path]:
        run = new_run(ClusterSettings(nodes=1), tmp_path)
        await run.open()
        (tmp_path / ZOOKEEPER).write_text("a file here makes the export fail, as a full disk would")
        (server,) = run.cluster.zookeeper.servers.values()
        assert isinstance(server, EmbeddedZooKeeper)
        pids, work = [server._pid, run.cluster.host.relays.pid], run.cluster.host.work
        with pytest.raises(OSError, match=ZOOKEEPER):
            await run.stop()
        run.close()
        assert asyncio.all_tasks() == {asyncio.current_task()}
        return pids, work

    pids, work = asyncio.run(run_and_stop())
    assert all(pids)
    assert not any(psutil.pid_exists(pid) for pid in pids if pid is not None)
    assert not work.exists()
