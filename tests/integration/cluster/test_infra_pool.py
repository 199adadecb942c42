"""The next cluster reuses ZooKeeper and the proxies only if they could be reset completely."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path

import pytest

from kcontroller_chaos.backends.process import ProcessRun, new_run
from pytest_kcontroller.cluster.admin.session import AdminSession
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.hosts.infra_pool import LOGS, InfraPool
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.proxy.server import in_thread
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.session import Create, SetData
from tests.tools.toxiproxy_servers import Upstream, toxicity_pattern, toxicity_pattern_for_seed

pytestmark = pytest.mark.slow

LIMIT_S = 60
Test = Callable[[ProcessRun], Awaitable[None]]


async def in_turn(directory: Path, *tests: tuple[int, Test], seeds: Sequence[int] = ()) -> list[ProcessRun]:
    """Runs each test on a cluster of the given size, all with one pool, and then closes the pool."""
    pool, runs = InfraPool(), []
    try:
        for number, (nodes, test) in enumerate(tests):
            settings = ClusterSettings(nodes=nodes, session_timeout_ms=10_000, seed=seeds[number] if seeds else 0)
            run = new_run(settings, directory / str(number), pool)
            await run.open()
            try:
                await test(run)
            finally:
                await run.stop()
                run.close()
            runs.append(run)
    finally:
        await pool.close()
    return runs


def run_all(directory: Path, *tests: tuple[int, Test], seeds: Sequence[int] = ()) -> list[ProcessRun]:
    async def limited() -> list[ProcessRun]:
        async with within(scaled(LIMIT_S) * len(tests)):
            return await in_turn(directory, *tests, seeds=seeds)

    return asyncio.run(limited())


def test_next_cluster_sees_no_state_of_the_previous_one(tmp_path: Path) -> None:
    """Covers a topic, its configuration, a cut link and the open session of a killed node."""

    async def leave_a_mess(run: ProcessRun) -> None:
        cluster = run.cluster
        await cluster.create_topic("left", partitions=2, replication_factor=2)
        await cluster.wait_until_converged(timeout_s=scaled(LIMIT_S))
        await cluster.admin.submit(Create("/mine"))
        await cluster.admin.submit(Create("/mine/below", b"x" * 1000))
        await cluster.cut("0", "1", "control")
        await cluster.slow("1", "zookeeper", "zk", delay_ms=1)
        await cluster.kill(1)

    observed = []

    async def inspect(run: ProcessRun) -> None:
        cluster = run.cluster
        await cluster.wait_until_converged(timeout_s=scaled(LIMIT_S))
        tree = await cluster.tree()
        observed.append((tree.epoch, sorted(tree.brokers), tree.partitions, cluster.zookeeper.connect_string))
        assert not await cluster.links.toxics("0", "1", "control")
        assert not await cluster.links.toxics("1", "zookeeper", "zk")
        assert all(len(cluster.sessions(node)) == 1 for node in cluster.nodes)
        assert "127.2.1.4" not in " ".join(cluster.links.map_for(0).values()), (
            "it has a link to a node that does not exist"
        )
        observed.append(await cluster.add_node())
        await cluster.create_topic("orders", partitions=1, assignment={0: [len(cluster.nodes) - 1, 0]})
        await cluster.wait_until_converged(timeout_s=scaled(LIMIT_S))
        assert await cluster.leader(TopicPartition("orders", 0)) == len(cluster.nodes) - 1
        history = run.history()
        assert [event["epoch"] for event in history.of("controller.elected")] == [1]
        assert not [op for txn in history.of("zk.txn") for op in txn.get("ops", ()) if "left" in op.get("path", "")]

    runs = run_all(tmp_path, (2, leave_a_mess), (3, inspect), (2, inspect))
    (epoch, brokers, partitions, address), joined, (_, fewer, _, last_address), last_joined = observed
    assert (epoch, brokers, partitions, joined) == (1, [0, 1, 2], {}, 3)
    assert (fewer, last_joined) == ([0, 1], 2)
    assert address == last_address, "the infrastructure was not reused"
    for run in runs:
        logs = run.directory / "logs"
        assert {*LOGS} < {path.name for path in logs.iterdir()}
        assert (logs / "zookeeper.log").read_text().count("binding to port") == (run is runs[0])
        first = (logs / "zookeeper.log").read_text().splitlines()
        assert all(line not in first for other in runs if other is not run for line in zookeeper_lines(other))
        assert run.history().of("zk.txn")


@pytest.mark.exhaustive
def test_the_clients_of_the_previous_cluster_cannot_reach_the_next_one(tmp_path: Path) -> None:
    addresses = []

    async def remember(run: ProcessRun) -> None:
        addresses.append(run.cluster.links.client_address(0))

    async def connect(run: ProcessRun) -> None:
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection(addresses[0].host, addresses[0].port)

    run_all(tmp_path, (1, remember), (1, connect))


def zookeeper_lines(run: ProcessRun) -> list[str]:
    return [line for line in (run.directory / "logs" / "zookeeper.log").read_text().splitlines() if "session" in line]


@pytest.mark.exhaustive
def test_zookeeper_restarts_after_the_first_clusters_directory_is_deleted(tmp_path: Path) -> None:
    """That directory held its log, and a passing test deletes it."""
    first: list[Path] = []

    async def begin(run: ProcessRun) -> None:
        first.append(run.directory)

    async def start_again(run: ProcessRun) -> None:
        shutil.rmtree(first[0])
        await run.cluster.zookeeper.kill(1)
        await run.cluster.zookeeper.restart(1)
        await run.cluster.wait_until_converged(timeout_s=scaled(LIMIT_S))

    _, second = run_all(tmp_path, (1, begin), (1, start_again))
    before, binding, _ = (second.directory / "logs" / "zookeeper.log").read_text().partition("binding to port")
    assert binding and "dump command" in before, "the log must cover the whole cluster"


@pytest.mark.exhaustive
def test_history_ends_when_the_cluster_stops(tmp_path: Path) -> None:
    """It contains neither the reset nor the next cluster's writes. The stopped cluster cannot cut the reused links."""
    first: list[tuple[ProcessRun, str]] = []

    async def begin(run: ProcessRun) -> None:
        first.append((run, run.cluster.zookeeper.connect_string))

    async def check_previous(run: ProcessRun) -> None:
        await run.cluster.create_topic("later", partitions=1)
        ((before, address),) = first
        assert run.cluster.zookeeper.connect_string == address, "the infrastructure was not reused"
        txns = before.history().of("zk.txn")
        assert txns
        assert "later" not in str(txns)
        assert "delete" not in [op["type"] for txn in txns for op in txn.get("ops") or ()]
        with pytest.raises(EnvironmentFailure, match="stopped"):
            await before.cluster.cut("0", "1", "control")

    run_all(tmp_path, (2, begin), (2, check_previous))


async def nothing(run: ProcessRun) -> None:
    """Only starts the cluster."""


def recording(addresses: list[str], spoil: Test) -> Test:
    async def test(run: ProcessRun) -> None:
        addresses.append(run.cluster.zookeeper.connect_string)
        await spoil(run)

    return test


def test_dirty_infrastructure_is_not_reused(tmp_path: Path) -> None:
    """Covers a leaked session, a modified root znode and an exited proxy server."""
    leaked = []

    async def leave_a_session(run: ProcessRun) -> None:
        leaked.append(await AdminSession.open(run.cluster.zookeeper.connect_string))

    async def write_to_the_root(run: ProcessRun) -> None:
        for session in leaked:
            with suppress(Exception):
                await session.close()
        await run.cluster.admin.submit(SetData("/", b"mine"))

    async def kill_the_proxies(run: ProcessRun) -> None:
        assert run.cluster.links._process is not None
        await run.cluster.links._process.kill()

    addresses: list[str] = []
    spoils = (leave_a_session, write_to_the_root, kill_the_proxies, nothing, nothing)
    run_all(tmp_path, *[(1, recording(addresses, spoil)) for spoil in spoils])
    assert len({*addresses[:4]}) == 4
    assert addresses[3] == addresses[4]


@pytest.mark.exhaustive
def test_write_between_clusters_prevents_reuse(tmp_path: Path) -> None:
    async def addresses() -> list[str]:
        pool, found = InfraPool(), []
        try:
            for number in range(2):
                run = new_run(ClusterSettings(nodes=1), tmp_path / str(number), pool)
                await run.open()
                found.append(run.cluster.zookeeper.connect_string)
                await run.stop()
                run.close()
                client = await AdminSession.open(found[-1]) if not number else None
                if client is not None:
                    await client.session.submit(Create("/mine"))
                    await client.close()
        finally:
            await pool.close()
        return found

    first, second = asyncio.run(addresses())
    assert first != second


@pytest.mark.exhaustive
def test_unexpected_reset_error_stops_the_infrastructure(tmp_path: Path) -> None:
    """For example a bug, or a directory that cannot be removed."""

    async def run_one() -> tuple[str | None, bool]:
        run = new_run(ClusterSettings(nodes=1), tmp_path, InfraPool())
        await run.open()
        zookeeper, relays = run.cluster.zookeeper.servers[1], run.cluster.host.relays
        (run.cluster.host.work / "node-9").symlink_to(tmp_path)
        with pytest.raises(OSError, match="node-9"):
            await run.stop()
        run.close()
        return zookeeper.process_state(), relays.alive

    assert asyncio.run(run_one()) == (None, False)


@pytest.mark.exhaustive
def test_infrastructure_that_exited_while_idle_is_not_reused(tmp_path: Path) -> None:
    async def two() -> list[str]:
        pool, addresses = InfraPool(), []
        try:
            for number in range(2):
                run = new_run(ClusterSettings(nodes=1), tmp_path / str(number), pool)
                await run.open()
                addresses.append(run.cluster.zookeeper.connect_string)
                zookeeper = run.cluster.zookeeper
                await run.stop()
                run.close()
                await zookeeper.stop()
        finally:
            await pool.close()
        return addresses

    first, second = asyncio.run(two())
    assert first != second


@pytest.mark.exhaustive
def test_changed_proxy_selection_prevents_reuse(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The same holds for the ZooKeeper and Java variables."""
    observed = []

    async def choose(run: ProcessRun) -> None:
        observed.append(run.cluster.zookeeper.connect_string)
        monkeypatch.setenv("KCONTROLLER_TOXIPROXY", "embedded")

    run_all(tmp_path, (1, choose), (1, choose), (1, choose))
    assert observed[0] != observed[1] == observed[2]


@pytest.mark.exhaustive
def test_reused_proxies_are_reseeded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Uses the embedded server, because the original Toxiproxy ignores the seed."""
    monkeypatch.setenv("KCONTROLLER_TOXIPROXY", "embedded")
    observed: list[tuple[str, str]] = []

    async def draw(run: ProcessRun) -> None:
        with closing(Upstream()) as upstream:
            found = await in_thread(lambda: toxicity_pattern(run.cluster.links._client, upstream))
        observed.append((run.cluster.zookeeper.connect_string, found))

    run_all(tmp_path, (1, draw), (1, draw), (1, draw), seeds=(7, 7, 8))
    first, again, other = (address for address, _ in observed)
    assert first == again == other, "the infrastructure was not reused"
    assert [found for _, found in observed] == [
        toxicity_pattern_for_seed(7),
        toxicity_pattern_for_seed(7),
        toxicity_pattern_for_seed(8),
    ]
