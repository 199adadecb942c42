"""A real leader is cut off from its peers. The transactions that are read from the logs must match the servers' data."""

from itertools import chain

import pytest

from kcontroller_chaos.history.committed import read_all, reader_of
from kcontroller_chaos.history.txnlog import TxnLogReader
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import can_resume, close_session
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.kcontroller(zookeeper=3, peer_proxies=True)]
LIMIT_S = 30


def leaders(zookeeper):
    return {server for server, mode in zookeeper.modes.items() if mode == "leader"}


def paths(txns):
    return {op.path for op in chain.from_iterable(txn.ops for txn in txns)}


@pytest.mark.parametrize("outcome", ["truncation", exhaustive("snapshot"), exhaustive("reelection")])
def test_proposal_counts_only_if_it_takes_effect(zookeeper, tmp_path, outcome):
    ensemble = zookeeper._managed
    [leader] = leaders(zookeeper)
    follower = leader % 3 + 1
    client = zookeeper.client(20, server=leader)
    path = f"{zookeeper.chroot}/proposed"
    own_log = TxnLogReader(ensemble.server(leader).txn_log_directory)
    live = reader_of(ensemble.txn_log_directories)

    if outcome == "reelection":
        zookeeper.isolate(follower)  # so that there is no majority without the old leader
    zookeeper.isolate(leader)
    client.create_async("/proposed")
    wait_until(lambda: path in paths(own_log.poll()))
    ensemble.export_log(tmp_path)
    assert path not in paths(live.poll())
    assert path not in paths(read_all(tmp_path))

    wait_until(lambda: leader not in leaders(zookeeper))
    if outcome != "reelection":
        wait_until(lambda: leaders(zookeeper))
    if outcome == "snapshot":
        zookeeper.client(20, server=follower)  # ZooKeeper does not truncate after a commit of the new leader
    zookeeper.rejoin(leader)

    exists = zookeeper.client(20, server=leader).exists("/proposed") is not None
    ensemble.export_log(tmp_path)
    assert exists == (outcome == "reelection")
    assert (path in paths(live.poll())) == exists
    assert (path in paths(read_all(tmp_path))) == exists


def test_expiry_by_the_cut_off_leader_does_not_count(zookeeper):
    ensemble = zookeeper._managed
    [leader] = leaders(zookeeper)
    follower = leader % 3 + 1
    own_log = TxnLogReader(ensemble.server(leader).txn_log_directory)
    session, _ = zookeeper.client(1, server=follower).client_id

    def expiries(reader):
        return [txn for txn in reader.poll() if txn.session == session and txn.type == "close-session"]

    zookeeper.isolate(leader)
    [proposed] = wait_until(lambda: expiries(own_log))
    wait_until(lambda: leaders(zookeeper) - {leader})
    zookeeper.client(20, server=follower)
    zookeeper.rejoin(leader)

    assert proposed not in expiries(reader_of(ensemble.txn_log_directories))


@pytest.mark.exhaustive
def test_session_is_closed_once_although_the_cut_off_leader_got_the_request(zookeeper, _kc_loop):
    ensemble = zookeeper._managed
    [leader] = leaders(zookeeper)
    follower = leader % 3 + 1
    session, password = zookeeper.client(60, server=follower).client_id
    limit_s = scaled(LIMIT_S)

    zookeeper.isolate(leader)
    cut_off = ensemble.server(leader).address
    _kc_loop.call(close_session(cut_off, session, password, timeout_s=limit_s, peers=ensemble.addresses))

    assert not _kc_loop.call(can_resume(ensemble.server(follower).address, session, password, timeout_s=limit_s))
    txns = reader_of(ensemble.txn_log_directories).poll()
    assert [txn.type for txn in txns if txn.session == session] == ["create-session", "close-session"]
