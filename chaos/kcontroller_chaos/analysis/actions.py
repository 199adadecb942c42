"""Translates what a test did through `kcluster`, `kc_system` and their `net` into the effects that faults declare."""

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
from kcontroller_chaos.history.typed import TestActionLine


class Action(NamedTuple):
    """One effect of a test action. An action between two nodes has one for each link, because each can heal alone."""

    event: TestActionLine
    nodes: tuple[int, ...]
    effect: Effect
    end_us: int


class _Link(NamedTuple):
    """The connections that `source` opens to `target`."""

    plane: str
    source: str
    target: str


def disruptive_actions(calls: Sequence[TestActionLine]) -> Iterator[Action]:
    for at, call in enumerate(calls, start=1):
        if call["action"] in ("net.cut", "net.slow", "net.reset"):
            if call["options"].get("ms") != "0":
                yield from (_on_link(call, link, calls[at:]) for link in _links(call))
        elif (found := _on_node(call)) is not None:
            effect, enders = found
            end_us = _next_action_us(calls[at:], enders, call["targets"]) if enders else call["t_us"]
            node = int(call["targets"][0])
            yield Action(call, (node,), effect, end_us)


def _next_action_us(calls: Sequence[TestActionLine], actions: Sequence[str], targets: Sequence[str]) -> int:
    for call in calls:
        if call["action"] in actions and call["targets"] == targets:
            return int(call["t_us"])
    return FOREVER


def _on_node(call: TestActionLine) -> tuple[Effect, tuple[str, ...]] | None:
    """Returns the effect, and the actions on the same node that end it. Without any, it is over at once."""
    match call["action"]:
        case "pause":
            return Pause(main_only=call["options"].get("processes") == "main"), ("resume", "kill", "stop", "restart")
        case "kill" | "stop":
            return Exit(graceful=call["action"] == "stop"), ("restart",)
        case "hold_replication":
            return LinkCut(link=DATA, connections="outbound"), ("release_replication",)
        case "expire_session":
            return SessionEnd(at_once=True), ()
        case _:
            return None


def _links(call: TestActionLine) -> list[_Link]:
    source, target = call["targets"]
    for outside in (ZOOKEEPER, CLIENT):
        if outside in (source, target):
            node = target if source == outside else source
            return [_Link(outside, node, outside)]

    pairs = [(source, target)]
    if call["options"].get("direction", "both") == "both":
        pairs.append((target, source))
    planes = [plane for plane in (CONTROL, DATA) if call["options"].get("plane", plane) == plane]
    return [_Link(plane, *pair) for plane in planes for pair in pairs]


def _on_link(call: TestActionLine, link: _Link, later: Sequence[TestActionLine]) -> Action:
    peer = int(link.target) if link.target.isdigit() else -1
    nodes = (int(link.source),)
    end_us = next((event["t_us"] for event in later if _ends(event, call, link)), FOREVER)
    if call["action"] == "net.reset":
        return Action(call, nodes, LinkReset(link=link.plane, peer=peer, connections="outbound"), call["t_us"])
    if call["action"] == "net.cut":
        return Action(call, nodes, LinkCut(link=link.plane, peer=peer, connections="outbound"), end_us)
    delay_ms = int(call["options"]["ms"])
    return Action(call, nodes, LinkDelay(link=link.plane, peer=peer, connections="outbound", delay_ms=delay_ms), end_us)


def _ends(later: TestActionLine, call: TestActionLine, link: _Link) -> bool:
    """Whether `later` heals the link, or replaces the delay that `call` gave it."""
    if later["action"] == call["action"] == "net.slow":
        return link in _links(later)
    same_plane = later["options"].get("plane", link.plane) == link.plane
    return (
        later["action"] == "net.heal"
        and same_plane
        and all(end in (link.source, link.target) for end in later["targets"])
    )
