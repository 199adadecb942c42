"""Faults on one server of a ZooKeeper ensemble, and sessions that move between servers."""

from kcontroller_chaos.effects import ZooKeeperIsolation, ZooKeeperLag
from tests.tools.histories.events import S, at, fault


def move(t_s, node, server, session=None):
    return at(t_s, "session.moved", node=node, session=session or hex(node + 1), server=server)


def observed(effect, node, **evidence):
    """A fault on server 1 from 10 s to 30 s, which is observed at 13 s."""
    evidence = {"servers": [1], "t_us": 13 * S, **evidence}
    return [*fault(10, 30, effect, node=node), at(13, "fault.observed", fault="f", node=node, evidence=evidence)]


def isolation(role="follower"):
    return observed(ZooKeeperIsolation(), None, role=role)


def lag(**evidence):
    return observed(ZooKeeperLag(delay_ms=150), 0, **evidence)
