"""Translates what a test did through `kcluster`, `kc_system` and their `net` into the effects that faults declare."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.effects import (
    CLIENT,
    CONTROL,
    DATA,
    ZOOKEEPER,
    Effect,
    Exit,
    LinkCut,
    LinkDelay,
    LinkReset,
    Pause,
    SessionEnd,
)
from kcontroller_chaos.history.read import Event


class Action(NamedTuple):
    """One effect of a test action. An action between two nodes has one for each link, because each can heal alone."""

    event: Event
    nodes: tuple[int, ...]
    effect: Effect
    end_us: int


class _Call(NamedTuple):
    """A `test.action` event, whose arguments are stored as in a call: `0, zookeeper, direction=both`."""

    name: str
    t_us: int
    arguments: list[str]
    keywords: dict[str, str]

    @classmethod
    def of(cls, event: Event) -> _Call:
        words = [word.partition("=") for word in str(event["arguments"]).split(", ") if word]
        keywords = {key: value for key, equals, value in words if equals}
        return cls(event["action"], event["t_us"], [word for word, equals, _ in words if not equals], keywords)


class _Link(NamedTuple):
    """The connections that `source` opens to `target`."""

    plane: str
    source: str
    target: str


def disruptive_actions(events: Sequence[Event]) -> Iterator[Action]:
    calls = [_Call.of(event) for event in events]
    for at, (event, call) in enumerate(zip(events, calls, strict=True), start=1):
        if call.name in ("net.cut", "net.slow", "net.reset"):
            if call.keywords.get("ms") != "0":
                yield from (_on_link(event, call, link, calls[at:]) for link in _links(call))
        elif (found := _on_node(call)) is not None:
            effect, enders = found
            ends = (one.t_us for one in calls[at:] if one.name in enders and one.arguments == call.arguments)
            yield Action(event, (int(call.arguments[0]),), effect, next(ends, FOREVER) if enders else call.t_us)


def _on_node(call: _Call) -> tuple[Effect, tuple[str, ...]] | None:
    """Returns the effect, and the actions on the same node that end it. Without any, it is over at once."""
    match call.name:
        case "pause":
            return Pause(main_only=call.keywords.get("processes") == "main"), ("resume", "kill", "stop", "restart")
        case "kill" | "stop":
            return Exit(graceful=call.name == "stop"), ("restart",)
        case "expire_session":
            return SessionEnd(at_once=True), ()
        case _:
            return None


def _links(call: _Call) -> list[_Link]:
    a, b = call.arguments
    for outside in (ZOOKEEPER, CLIENT):
        if outside in (a, b):
            return [_Link(outside, b if a == outside else a, outside)]
    pairs = [(a, b), (b, a)] if call.keywords.get("direction", "both") == "both" else [(a, b)]
    planes = [plane for plane in (CONTROL, DATA) if call.keywords.get("plane", plane) == plane]
    return [_Link(plane, *pair) for plane in planes for pair in pairs]


def _on_link(event: Event, call: _Call, link: _Link, later: Sequence[_Call]) -> Action:
    peer = int(link.target) if link.target.isdigit() else -1
    nodes, end_us = (int(link.source),), next((one.t_us for one in later if _ends(one, call, link)), FOREVER)
    if call.name == "net.reset":
        return Action(event, nodes, LinkReset(link=link.plane, peer=peer, connections="outbound"), call.t_us)
    if call.name == "net.cut":
        return Action(event, nodes, LinkCut(link=link.plane, peer=peer, connections="outbound"), end_us)
    delay_ms = int(call.keywords["ms"])
    return Action(
        event, nodes, LinkDelay(link=link.plane, peer=peer, connections="outbound", delay_ms=delay_ms), end_us
    )


def _ends(later: _Call, call: _Call, link: _Link) -> bool:
    """Whether `later` heals the link, or replaces the delay that `call` gave it."""
    if later.name == call.name == "net.slow":
        return link in _links(later)
    same_plane = later.keywords.get("plane", link.plane) == link.plane
    return later.name == "net.heal" and same_plane and all(end in (link.source, link.target) for end in later.arguments)
