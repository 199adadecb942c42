"""The steps of a fault on requests that the client relay applies.

Evidence: the relay records each request that it hits.
"""

from collections import Counter
from collections.abc import Sequence

from kcontroller_chaos.faults._requests import MAX_COUNT, RequestFault, named_partition
from kcontroller_chaos.feed import Event
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import CLIENT_RELAY
from pytest_kcontroller.model.history import (
    RequestDisturbed,
    TrafficCommitted,
    TrafficFetched,
    TrafficJoined,
    TrafficProduced,
    TrafficRequests,
)
from pytest_kcontroller.model.request_faults import ANY_GROUP, WITH_GROUP, WITH_TOPICS, RequestRule
from pytest_kcontroller.utils.wording import abridge

BROKERS_TARGET = "brokers"
_EVIDENCE = ("writer", "seq", "t_us", "node", "request", "version", "client_id", "error")
_POLL_US = 20_000


class Relayed:
    """Runs the fault on all `members` at once, which share its count."""

    def __init__(self, fault: RequestFault, members: Sequence[Injection]) -> None:
        self._fault = fault
        self._members = members
        self._delay_ms: int = getattr(fault, "delay_ms", 0)
        self.within_s = fault.within_s

    async def inject(self, on: Injection) -> None:
        fault = self._fault
        is_everywhere = on.target == BROKERS_TARGET  # also on a broker that starts later
        rule = RequestRule(
            fault=on.fault,
            request=fault.api,
            treatment=fault.treatment,
            count=getattr(fault, "count", MAX_COUNT),
            error=fault.injected_error,
            delay_ms=self._delay_ms,
            nodes=() if is_everywhere else tuple(member.node for member in self._members),
            topic=fault.topic,
            partition=(named_partition(on) or "") if fault.api in WITH_TOPICS else "",
            group=fault.group or (_named_group(on) if fault.api in WITH_GROUP else ""),
            client_id=fault.client_id,
        )
        await on.cluster.capability(CLIENT_RELAY).arm(rule)

    async def observe(self, on: Injection) -> Evidence:
        event = await on.feed.wait(lambda event: _is_hit(event, on), since=on.since)
        return {key: event[key] for key in _EVIDENCE}

    async def verify_active(self, on: Injection) -> None:
        """Checks nothing: the rule lasts as long as the relay, whose exit ends the run."""

    async def heal(self, on: Injection) -> None:
        await on.cluster.capability(CLIENT_RELAY).disarm(on.fault)

    async def wait_until_spent(self) -> None:
        """Waits until `count` requests are hit, or until the first held request has waited for `delay_ms`."""
        on = self._members[0]
        hits = 0
        position = on.since
        while hits < getattr(self._fault, "count", 1):
            await on.clock.sleep_us(_POLL_US)
            on.feed.poll()
            events = on.feed.events[position:]
            position += len(events)
            hits += sum(_is_hit(event, on) for event in events)
        await on.clock.sleep_us(self._delay_ms * 1000)

    def explain_miss(self) -> str:
        """Says which requests passed instead."""
        on = self._members[0]
        on.feed.poll()
        events = on.feed.events[on.since :]
        missed = f"the fault hit no {self._fault.api} request"
        requests = Counter[str]()
        for event in _of(events, TrafficRequests.kind):
            requests.update(event["requests"])
        if not requests:
            spared = "it spares `kcluster.produce` and the built-in workloads"
            return f"{missed}, because your clients sent no request; {spared}"

        counts = ", ".join(f"{request} ({count:,})" for request, count in requests.most_common())
        seen = [f"{missed}; these passed: {counts}"]
        for label, names in _names_in(events).items():
            if names:
                seen.append(f"{label}: {abridge(sorted(names), limit=6)}")
        if self._fault.api in requests:
            seen.append("check the fault's target and filters, and that the error fits the client's state")
        return "; ".join(seen)


def _named_group(on: Injection) -> str:
    """Returns the group of the target `coordinator-of:GROUP`, whose broker may coordinate other groups too."""
    name, _, group = on.target.partition(":")
    return group if name == "coordinator-of" and group != ANY_GROUP else ""


def _is_hit(event: Event, on: Injection) -> bool:
    return bool(event["kind"] == RequestDisturbed.kind and event["fault"] == on.fault)


def _of(events: Sequence[Event], *kinds: str) -> list[Event]:
    return [event for event in events if event["kind"] in kinds]


def _names_in(events: Sequence[Event]) -> dict[str, set[str]]:
    """Returns the values that the fault's filters could have had."""
    partitions = {name for event in _of(events, TrafficProduced.kind) for name in event["sent"]}
    partitions |= {name for event in _of(events, TrafficFetched.kind) for name in event["first"]}
    return {
        "client ids": {event["client_id"] for event in _of(events, TrafficRequests.kind)},
        "groups": {event["group"] for event in _of(events, TrafficJoined.kind, TrafficCommitted.kind)},
        "topics": {name.rpartition("-")[0] for name in partitions},
    }
