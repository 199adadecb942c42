"""Properties of the simulated ZooKeeper that hold under random storms of link faults."""

import pytest

from tests.tools.tiers import exhaustive_except_every
from tests.tools.zookeeper_storm import storm


@pytest.mark.slow
@pytest.mark.parametrize("seed", exhaustive_except_every(5, [*range(1, 16), 33]))
def test_properties_hold_after_a_storm(seed: int) -> None:
    server, clients = storm(seed)
    txns = [txn for _, txn in server.txns]
    assert [txn.zxid for txn in txns] == list(range(1, len(txns) + 1))
    created: dict[str, int] = {}
    for txn in txns:
        for op in txn.ops:
            assert op.path is not None
            assert op.path not in created, "a request was applied twice"
            created[op.path] = txn.zxid
    ended = {txn.session: txn.zxid for txn in txns if txn.type == "close-session"}
    assert all(txn.zxid < ended.get(txn.session, len(txns) + 1) for txn in txns if txn.ops), (
        "a write after its session ended"
    )
    for client in clients:
        name = client.loop.name
        assert [number for number, _ in client.results] == list(range(client.submitted)), "each answered once, in order"
        own = [created[path] for path in (f"/{name}-{number}" for number in range(client.submitted)) if path in created]
        assert own == sorted(own), "a session's requests are done in order"
        assert all(f"/{name}-{number}" in created for number, result in client.results if result == "done")
        assert client.fired <= client.armed
        assert set(client.expired) <= set(ended)
    live = set(server.sessions)
    assert {znode.owner for znode in server.tree.znodes.values() if znode.owner} <= live
    for follower in server.followers:
        assert follower.replica.tree.znodes.keys() == server.tree.znodes.keys()


def test_storms_lose_applied_and_unapplied_requests_and_expire_sessions() -> None:
    lost = {True: 0, False: 0}
    ended = 0
    for seed in range(1, 11):
        server, clients = storm(seed)
        created = {op.path for _, txn in server.txns for op in txn.ops}
        ended += sum(len(client.expired) for client in clients)
        for client in clients:
            for number, result in client.results:
                if result == "ConnectionLossError":
                    lost[f"/{client.loop.name}-{number}" in created] += 1
    assert lost[True] > 10
    assert lost[False] > 10
    assert ended > 20
