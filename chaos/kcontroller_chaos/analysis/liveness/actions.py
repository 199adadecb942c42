"""Translates what a test did through `kcluster` and `kcluster.net` into impairments."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.liveness.impairments import Impairment, Part, both_ways
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import TestAction

_ZOOKEEPER = "zookeeper"
_PLANES = {"control": Part.CONTROL, "data": Part.DATA}


class _Action(NamedTuple):
    name: str
    t_us: int
    arguments: list[str]
    keywords: dict[str, str]

    @classmethod
    def of(cls, event: Event) -> _Action:
        words = [word.partition("=") for word in str(event["arguments"]).split(", ") if word]
        keywords = {key: value for key, equals, value in words if equals}
        return cls(event["action"], event["t_us"], [word for word, equals, _ in words if not equals], keywords)


def action_impairments(history: History) -> Iterator[Impairment]:
    actions = [_Action.of(event) for event in history.of(TestAction)]
    for at, action in enumerate(actions, start=1):
        if action.name == "pause":
            ends = (one for one in actions[at:] if one.name in ("resume", "kill") and one.arguments == action.arguments)
            end_us = next((one.t_us for one in ends), FOREVER)
            yield Impairment(Part.PROCESS, int(action.arguments[0]), None, action.t_us, end_us)
        elif action.name == "expire_session":
            yield _expiry(history, int(action.arguments[0]), action.t_us, actions[at:])
        elif action.name == "net.reset":
            yield from _links(action)
        elif action.name in ("net.cut", "net.slow") and action.keywords.get("ms") != "0":
            round_trip_us = 2000 * int(action.keywords["ms"]) if action.name == "net.slow" else None
            for link in _links(action):
                end_us = next((one.t_us for one in actions[at:] if _ends(one, action, link)), FOREVER)
                yield link._replace(end_us=end_us, round_trip_us=round_trip_us)


def _expiry(history: History, node: int, start_us: int, later: list[_Action]) -> Impairment:
    """The call returns once the node's session has ended, which is before it has the next one."""
    sessions = nodes_of_sessions(history)
    opened = (txn for txn in history.txns if txn["type"] == "create-session" and sessions.get(txn["session"]) == node)
    ends = [txn["t_us"] for txn in opened if txn["t_us"] > start_us] + [one.t_us for one in later[:1]]
    return Impairment(Part.ZOOKEEPER, node, None, start_us, min(ends, default=FOREVER))


def _links(action: _Action) -> list[Impairment]:
    """Returns an impairment of no length for each link that a `net` call names, except those of clients."""
    nodes = [int(end) for end in action.arguments if end.isdigit()]
    if _ZOOKEEPER in action.arguments:
        return [Impairment(Part.ZOOKEEPER, nodes[0], None, action.t_us, action.t_us)]
    if len(nodes) < 2:
        return []
    parts = [part for plane, part in _PLANES.items() if action.keywords.get("plane") in (None, plane)]
    links = [Impairment(part, nodes[0], nodes[1], action.t_us, action.t_us) for part in parts]
    return [each for link in links for each in both_ways(link)] if action.keywords["direction"] == "both" else links


def _ends(later: _Action, action: _Action, link: Impairment) -> bool:
    """Whether `later` heals the link, or replaces the delay that `action` gave it."""
    if later.name == action.name == "net.slow":
        return any(one[:3] == link[:3] for one in _links(later))
    ends = (str(link.node), _ZOOKEEPER if link.peer is None else str(link.peer))
    same_plane = "plane" not in later.keywords or _PLANES[later.keywords["plane"]] is link.part
    return later.name == "net.heal" and same_plane and all(end in ends for end in later.arguments)
