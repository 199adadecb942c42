"""Checks against ZooKeeper what a recording cannot hold, because it differs in every run: epochs, ids and addresses."""

import contextlib
import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_chaos.conformance.fields import fields_in
from pytest_kcontroller.stubs.requests import ReceivedRequest
from pytest_kcontroller.wire.messages import LeaderAndIsrRequest, UpdateMetadataBroker, UpdateMetadataRequest
from pytest_kcontroller.wire.topic_ids import topic_id_text
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import BROKER_IDS, CONTROLLER, CONTROLLER_EPOCH, TOPICS, broker_path

PROTOCOLS = {0: "PLAINTEXT", 1: "SSL", 2: "SASL_PLAINTEXT", 3: "SASL_SSL"}

Mismatch = tuple[str, Any, Any]
"""What was checked, the expected value and the actual one."""


@dataclass(frozen=True, slots=True)
class Znode:
    data: bytes
    czxid: int = 0
    owner: int | None = None


Tree = dict[str, Znode]
_ABSENT = Znode(b"")


class Audit:
    """What ZooKeeper held during one step: from the transaction `after` to the last one of `txns`."""

    def __init__(self, txns: Sequence[Txn], after: int) -> None:
        self._trees: list[Tree] = [{}]
        """The state before the step, and after each of its transactions."""
        self._topic_ids: dict[str, Any] = {}
        """The first id that each topic got since its latest creation. A deleted topic keeps it."""
        self._deleted: list[str] = []
        for txn in (txn for txn in txns if not txn.rejected):
            if txn.zxid > after:
                self._trees.append(self._trees[-1].copy())
            self._apply(txn, self._trees[-1], in_step=txn.zxid > after)

    def _apply(self, txn: Txn, tree: Tree, *, in_step: bool) -> None:
        if txn.type == "close-session":
            for path in [path for path, znode in tree.items() if znode.owner == txn.session]:
                del tree[path]
        for op in txn.ops:
            path = op.path or ""
            data = op.data or b""
            parent, _, name = path.rpartition("/")
            created = op.type.startswith("create")
            if created:
                tree[path] = Znode(data, txn.zxid, txn.session if op.ephemeral else None)
            elif op.type == "set":
                tree[path] = replace(tree.get(path, _ABSENT), data=data)
            elif op.type == "delete":
                tree.pop(path, None)
                self._deleted += [name] if parent == TOPICS and in_step else []
            if parent == TOPICS and (created or (op.type == "set" and not self._topic_ids.get(name))):
                self._topic_ids[name] = decoded(data).get("topic_id")

    def mismatches(self, received: Mapping[int, Sequence[ReceivedRequest]]) -> list[Mismatch]:
        """`received` has each stub's requests of the step. Only the first mismatch of each subject is returned.

        A request may race with a change in the step. But the last one of its type must be current. Its mismatches
        take precedence, because the moment at which an earlier request was built is only a guess.
        """
        end = self._trees[-1]
        every = [(stub, request) for stub, requests in received.items() for request in requests]
        last = {(stub, request.api): (stub, request) for stub, request in every if broker_path(stub) in end}
        found = [mismatch for stub, request in last.values() for mismatch in self._check(stub, request, [end])]
        found = found or [
            mismatch for stub, request in every for mismatch in self._check(stub, request, self._trees[::-1])
        ]
        paths = [config_path(TOPIC_CONFIGS, topic) for topic in self._deleted]
        found += [(f"whether {path} outlives its topic", False, True) for path in paths if path in end]
        return sorted({mismatch[0]: mismatch for mismatch in reversed(found)}.values())

    def _check(self, stub: int, request: ReceivedRequest, trees: Sequence[Tree]) -> Iterator[Mismatch]:
        """Yields the mismatches with the tree that has the fewest."""
        attempts = (
            [compared for compared in self._fields(stub, request, tree) if compared[1] != compared[2]] for tree in trees
        )
        first = next(attempts)
        closest = first and min([first, *attempts], key=len)
        name = type(request.message).__name__.removesuffix("Request")
        for field, first_value, second_value in closest:
            yield f"the {field} in {name} to broker {stub}", first_value, second_value

    def _fields(self, stub: int, request: ReceivedRequest, tree: Tree) -> Iterator[Mismatch]:
        message = request.message
        present = fields_in(type(message).__name__, request.version)
        controller = decoded(tree.get(CONTROLLER, _ABSENT).data).get("brokerid")
        epoch = tree.get(CONTROLLER_EPOCH, _ABSENT).data
        header = {
            "controller_id": controller,
            "controller_epoch": int(epoch) if epoch.strip().isdigit() else None,
            "broker_epoch": tree[broker_path(stub)].czxid if broker_path(stub) in tree else None,
            "is_kraft_controller": False,
            "request_type": 0,
        }
        yield from ((name, value, getattr(message, name)) for name, value in header.items() if name in present)
        for topic, topic_id in request.topic_ids.items() if "topic_id" in present else ():
            yield f"topic_id of {topic}", self._topic_ids.get(topic), topic_id_text(topic_id)
        brokers = {
            name: decoded(znode.data)
            for path, znode in tree.items()
            for parent, _, name in [path.rpartition("/")]
            if parent == BROKER_IDS
        }
        if isinstance(message, LeaderAndIsrRequest):
            yield from _live_leaders(message, {str(state.leader) for _, state in request.states}, brokers)
        elif isinstance(message, UpdateMetadataRequest):
            yield "live_brokers", sorted(brokers), sorted(str(broker.id) for broker in message.live_brokers)
            for broker in (broker for broker in message.live_brokers if str(broker.id) in brokers):
                yield from _live_broker(broker, brokers[str(broker.id)], brokers.get(str(controller), {}))


def _live_leaders(message: LeaderAndIsrRequest, leaders: set[str], brokers: Mapping[str, Any]) -> Iterator[Mismatch]:
    """Each registered leader must be listed. Leaders are stubs, whose listeners share one address."""
    sent = {str(leader.broker_id): f"{leader.host_name}:{leader.port}" for leader in message.live_leaders}
    for name in sorted({*sent, *leaders}):
        endpoints = brokers.get(name, {}).get("endpoints", ())
        address = next((endpoint.partition("://")[2] for endpoint in endpoints), None)
        yield f"live_leaders entry of {name}", address, sent.get(name)


def _live_broker(
    broker: UpdateMetadataBroker, registration: Mapping[str, Any], controller: Mapping[str, Any]
) -> Iterator[Mismatch]:
    """A controller may omit a listener that its own node lacks, as the built-in one does."""
    sent = [
        (
            endpoint.listener,
            f"{endpoint.host}:{endpoint.port}",
            PROTOCOLS.get(endpoint.security_protocol, str(endpoint.security_protocol)),
        )
        for endpoint in broker.endpoints
    ]
    needed = {listener for listener, *_ in (*sent, *_endpoints(controller))}
    expected = [endpoint for endpoint in _endpoints(registration) if endpoint[0] in needed]
    shown = [sorted("{}://{} ({})".format(*endpoint) for endpoint in side) for side in (expected, sent)]
    yield f"endpoints of {broker.id}", shown[0], shown[1]
    yield f"rack of {broker.id}", registration.get("rack"), broker.rack


def _endpoints(registration: Mapping[str, Any]) -> list[tuple[str, str, str]]:
    """Returns the listener, address and security protocol of each endpoint."""
    protocols = registration.get("listener_security_protocol_map") or {}
    parts = (endpoint.partition("://") for endpoint in registration.get("endpoints") or ())
    return [(listener, address, protocols.get(listener, listener)) for listener, _, address in parts]


def decoded(data: bytes) -> dict[str, Any]:
    """Decodes a znode that should hold a JSON object."""
    with contextlib.suppress(ValueError):
        if isinstance(value := json.loads(data), dict):
            return value
    return {"invalid": data.decode(errors="replace")}
