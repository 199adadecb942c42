"""The paths and formats of Kafka's znodes, byte-compatible with Kafka 3.9 so that Kafka's tools work on a cluster.

Decoders accept what Kafka accepts (unknown keys, older versions), and otherwise raise CorruptZnodeError with the path.

Sources: kafka.zk.ZkData (3.9), KIP-497 (state), KIP-455 (topic znode v2), KIP-516 (v3), KIP-841
(leader_recovery_state).
"""

import contextlib
import json
import re
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any

from pytest_kcontroller.errors import KControllerError
from pytest_kcontroller.model.cluster import (
    SECURITY_PROTOCOLS,
    Address,
    Assignment,
    Broker,
    Endpoint,
    LeaderAndIsr,
    TopicPartition,
    TopicState,
    make_state,
)
from pytest_kcontroller.utils.text import int_or_none

__all__ = [
    "BROKER_IDS",
    "CLUSTER_ID",
    "CONTROLLER",
    "CONTROLLER_EPOCH",
    "DELETE_TOPICS",
    "ISR_CHANGE_NOTIFICATION",
    "LOG_DIR_EVENT",
    "LOG_DIR_EVENT_NOTIFICATION",
    "PERSISTENT_PATHS",
    "REASSIGN_PARTITIONS",
    "TOPICS",
    "CorruptZnodeError",
    "NoPlaintextListenerError",
    "broker_of",
    "broker_path",
    "decode_broker",
    "decode_cluster_id",
    "decode_controller",
    "decode_controller_epoch",
    "decode_log_dir_event",
    "decode_reassignments",
    "decode_state",
    "decode_topic",
    "delete_topic_path",
    "encode_broker",
    "encode_cluster_id",
    "encode_controller",
    "encode_controller_epoch",
    "encode_log_dir_event",
    "encode_reassignments",
    "encode_state",
    "encode_topic",
    "json_bytes",
    "json_object",
    "parse_state_path",
    "state_parents",
    "state_path",
    "topic_path",
]

CONTROLLER = "/controller"
CONTROLLER_EPOCH = "/controller_epoch"
BROKER_IDS = "/brokers/ids"
TOPICS = "/brokers/topics"
DELETE_TOPICS = "/admin/delete_topics"
REASSIGN_PARTITIONS = "/admin/reassign_partitions"
CLUSTER_ID = "/cluster/id"
ISR_CHANGE_NOTIFICATION = "/isr_change_notification"
LOG_DIR_EVENT_NOTIFICATION = "/log_dir_event_notification"
LOG_DIR_EVENT = f"{LOG_DIR_EVENT_NOTIFICATION}/log_dir_event_"
"""A path prefix, to which ZooKeeper appends a sequence number."""

PERSISTENT_PATHS = (
    "/consumers",
    BROKER_IDS,
    TOPICS,
    "/config/changes",
    DELETE_TOPICS,
    "/brokers/seqid",
    ISR_CHANGE_NOTIFICATION,
    "/latest_producer_id_block",
    LOG_DIR_EVENT_NOTIFICATION,
    "/config/topics",
    "/config/clients",
    "/config/users",
    "/config/brokers",
    "/config/ips",
)
"""The paths that every broker creates at start-up, in this order (kafka.zk.ZkData.PersistentZkPaths)."""


_MIN_INT32, _MAX_INT32 = -(2**31), 2**31 - 1
"""The range of Kafka's INT32, which is all that a request can carry."""
_TOPIC_ID = re.compile(r"[A-Za-z0-9_-]{22}(==)?")
"""16 bytes in URL-safe base64 (org.apache.kafka.common.Uuid)."""
_SURROGATE = re.compile(r"[\ud800-\udfff]")
_COMPACT = json.JSONEncoder(separators=(",", ":"))
_CACHE_SIZE = 1024
"""The results that each decoder caches. Controllers, waits and invariants read the same few znodes again and again."""
_MAX_CACHED_BYTES = 2048
"""Larger topic znodes are not cached, because they would waste a real node's memory."""


class CorruptZnodeError(KControllerError):
    """A znode's content cannot be decoded."""

    hint = "correct it or delete it with a ZooKeeper client"

    def __init__(self, path: str, data: bytes, why: str) -> None:
        self.path = path
        self.data = data
        self.why = why
        super().__init__(f"znode {path}: {why}: {data[:80]!r}\n  -> {self.hint}")


class NoPlaintextListenerError(CorruptZnodeError):
    """A valid broker registration that built-in nodes cannot connect to. It is skipped like a corrupt one."""

    hint = "nodes connect without TLS or SASL: add a PLAINTEXT listener to that broker"


def broker_path(broker: int) -> str:
    return f"{BROKER_IDS}/{broker}"


def broker_of(name: str) -> int | None:
    """Returns the broker id that a child of /brokers/ids names, or None if the name is not a valid id."""
    is_number = name.isascii() and name.isdigit() and len(name) <= len(str(_MAX_INT32))
    return int(name) if is_number and int(name) <= _MAX_INT32 else None


def topic_path(topic: str) -> str:
    return f"{TOPICS}/{topic}"


def delete_topic_path(topic: str) -> str:
    """Returns the path of the marker that requests the deletion of a topic."""
    return f"{DELETE_TOPICS}/{topic}"


def state_path(tp: TopicPartition) -> str:
    return f"{TOPICS}/{tp.topic}/partitions/{tp.partition}/state"


def state_parents(tp: TopicPartition) -> tuple[str, str]:
    """Returns the two parents of a state znode, outermost first."""
    return f"{TOPICS}/{tp.topic}/partitions", f"{TOPICS}/{tp.topic}/partitions/{tp.partition}"


@lru_cache(maxsize=_CACHE_SIZE)
def parse_state_path(path: str) -> TopicPartition | None:
    """Returns the partition whose state znode is at `path`, or None."""
    parts = path.split("/")
    if len(parts) == 7 and parts[1:3] == ["brokers", "topics"] and parts[4] == "partitions" and parts[6] == "state":
        number = int_or_none(parts[5])
        return None if number is None else TopicPartition(parts[3], number)
    return None


def encode_controller(broker: int, timestamp_ms: int) -> bytes:
    """Encodes /controller in version 2 (Kafka 3.4+). The timestamp is a string."""
    return json_bytes({"version": 2, "brokerid": broker, "timestamp": str(timestamp_ms), "kraftControllerEpoch": -1})


def decode_controller(data: bytes, path: str = CONTROLLER) -> int:
    """Returns the id of the controller. Also accepts a bare integer, as Kafka 0.8 to 1.0 do."""
    value = _load(data, path)
    broker = value.get("brokerid") if isinstance(value, dict) else value
    if not isinstance(broker, int) or isinstance(broker, bool):
        raise CorruptZnodeError(path, data, "has no valid broker id")
    return broker


def encode_controller_epoch(epoch: int) -> bytes:
    return str(epoch).encode()


def decode_controller_epoch(data: bytes, path: str = CONTROLLER_EPOCH) -> int:
    try:
        return int(data)
    except ValueError:
        raise CorruptZnodeError(path, data, "is not a decimal number") from None


DEFAULT_LISTENERS: Sequence[str] = ["PLAINTEXT"]
"""Compared by identity, because an equal argument replaces a broker's endpoints."""


class _DecodedEndpoints(tuple[Endpoint, ...]):
    """Marks endpoints that the caller did not choose. The first PLAINTEXT one has the decoded address."""

    def __new__(cls, items: Iterable[Endpoint]) -> Any:
        """`asdict` passes a generator, and gets a plain tuple, which serialisers accept."""
        return super().__new__(cls, items) if isinstance(items, tuple) else tuple(items)


def encode_broker(broker: Broker, timestamp_ms: int, listeners: Sequence[str] = DEFAULT_LISTENERS) -> bytes:
    """Encodes /brokers/ids/<id> in version 5 (IBP >= 2.7).

    All `listeners` have the broker's address. Without them, the broker's `endpoints` are written. If it has none, or
    has a new address beside the endpoints from `decode_broker`, it gets one PLAINTEXT listener.
    """
    host, port = broker.address.host, broker.address.port
    endpoints = _choose_endpoints(broker, listeners)
    value: dict[str, Any] = {
        "features": {},
        "listener_security_protocol_map": {endpoint.listener: endpoint.protocol for endpoint in endpoints},
        "endpoints": [f"{e.listener}://{e.address.host}:{e.address.port}" for e in endpoints],
    }
    if broker.rack is not None:
        value["rack"] = broker.rack
    value |= {"jmx_port": -1, "port": port, "host": host, "version": 5, "timestamp": str(timestamp_ms)}
    return json_bytes(value)


def _choose_endpoints(broker: Broker, listeners: Sequence[str]) -> Sequence[Endpoint]:
    plain = next((endpoint.address for endpoint in broker.endpoints if endpoint.protocol == "PLAINTEXT"), None)
    has_moved = isinstance(broker.endpoints, _DecodedEndpoints) and plain != broker.address
    if has_moved or listeners is not DEFAULT_LISTENERS or not broker.endpoints:
        return [Endpoint(name, broker.address) for name in listeners]
    return broker.endpoints


@lru_cache(maxsize=_CACHE_SIZE)
def decode_broker(broker: int, data: bytes, czxid: int) -> Broker:
    """Decodes a registration of any version. The address is the first PLAINTEXT endpoint, or else `host` and `port`.

    Raises CorruptZnodeError, or NoPlaintextListenerError if all listeners use another protocol.
    """
    path = broker_path(broker)
    value = json_object(data, path)
    try:
        rack = None if value.get("rack") is None else _text(value["rack"], "rack")
        listeners = _listeners(value)
        plain = next((address for _, protocol, address in listeners if protocol == "PLAINTEXT"), None)
        if plain is not None:
            endpoints = _DecodedEndpoints(_endpoints(listeners))
            return Broker(id=broker, address=Address.parse(plain), epoch=czxid, rack=rack, endpoints=endpoints)
        if listeners and value.get("host") is None:
            protocols = ", ".join(dict.fromkeys(protocol for _, protocol, _ in listeners))
            raise NoPlaintextListenerError(path, data, f"broker {broker} has no PLAINTEXT listener, only {protocols}")
        host, port = _text(value.get("host"), "host"), value.get("port")
    except ValueError as error:
        raise CorruptZnodeError(path, data, str(error)) from None
    if not isinstance(port, int) or not 0 <= port <= 65535:
        raise CorruptZnodeError(path, data, f"port is {port!r}, not a port number")
    return Broker(id=broker, address=Address(host, port), epoch=czxid, rack=rack)


def _listeners(registration: Mapping[str, Any]) -> list[tuple[str, str, str]]:
    """Returns (name, security protocol, HOST:PORT) of each endpoint. Before version 4 the name is the protocol."""
    endpoints = registration.get("endpoints") or []
    protocols = registration.get("listener_security_protocol_map") or {}
    if not isinstance(endpoints, list) or not isinstance(protocols, dict):
        raise ValueError("endpoints must be a list, and listener_security_protocol_map an object")
    parts = (_text(endpoint, "an endpoint").partition("://") for endpoint in endpoints)
    return [(name, _text(protocols.get(name, name), "a protocol"), address) for name, sep, address in parts if sep]


def _endpoints(listeners: Sequence[tuple[str, str, str]]) -> tuple[Endpoint, ...]:
    """Omits a listener with an unknown protocol or an invalid address, which no request can carry."""
    endpoints = []
    for name, protocol, address in listeners:
        if protocol in SECURITY_PROTOCOLS:
            with contextlib.suppress(ValueError):
                endpoints.append(Endpoint(name, Address.parse(address), protocol))
    return tuple(endpoints)


def _text(value: object, field: str) -> str:
    """Raises ValueError unless `value` is a string without lone surrogates, which no request can carry."""
    if not isinstance(value, str) or _SURROGATE.search(value):
        raise ValueError(f"{field} is {value!r}, not a valid string")
    return value


def encode_state(state: LeaderAndIsr) -> bytes:
    """Encodes a partition state. `leader_recovery_state` is written only while RECOVERING (Kafka 3.2+)."""
    return (
        f'{{"controller_epoch":{state.controller_epoch},"leader":{state.leader},"version":1,'
        f'"leader_epoch":{state.leader_epoch},"isr":{_isr_text(state.isr)}'
        f"{_RECOVERING if state.recovering else ''}}}"
    ).encode()


def decode_state(tp: TopicPartition, data: bytes, version: int) -> LeaderAndIsr:
    """Decodes a partition state. `version` is the znode's version, which is the partition epoch."""
    if (match := _match_canonical_state(data)) is not None:
        controller_epoch, leader, leader_epoch, isr_text, recovering = match.groups()
        if (isr := _parse_isr(isr_text)) is not None:
            return make_state(
                leader=int(leader),
                leader_epoch=int(leader_epoch),
                isr=isr,
                controller_epoch=int(controller_epoch),
                partition_epoch=version,
                recovering=recovering is not None,
            )
    return _decode_any_state(tp, data, version)


_RECOVERING = ',"leader_recovery_state":1'
_INT = rb"(-?(?:0|[1-9]\d{0,8}))"
_match_canonical_state = re.compile(
    rb'\{"controller_epoch":%b,"leader":%b,"version":1,"leader_epoch":%b,"isr":(\[[^]]*\])(%b)?\}'
    % (_INT, _INT, _INT, _RECOVERING.encode())
).fullmatch
"""Fast path for a state in Kafka's exact format. `json` takes three times as long, and a failover reads every state."""
_ISR_CACHE_SIZE = 16_384
"""The number of cached ISRs. There are far fewer distinct ISRs than partitions."""


@lru_cache(maxsize=_ISR_CACHE_SIZE)
def _isr_text(isr: tuple[int, ...]) -> str:
    return json.dumps(isr, separators=(",", ":"))


@lru_cache(maxsize=_ISR_CACHE_SIZE)
def _parse_isr(text: bytes) -> tuple[int, ...] | None:
    """Parses an ISR on the fast path. None sends the caller to the general decoder."""
    try:
        isr = json.loads(text)
    except ValueError:
        return None
    return tuple(isr) if all(type(replica) is int and _MIN_INT32 <= replica <= _MAX_INT32 for replica in isr) else None


def _decode_any_state(tp: TopicPartition, data: bytes, version: int) -> LeaderAndIsr:
    """The general decoder, for states with unknown keys, another key order, whitespace or errors."""
    path = state_path(tp)
    value = json_object(data, path)
    try:
        return LeaderAndIsr(
            leader=_int32(value["leader"]),
            leader_epoch=_int32(value["leader_epoch"]),
            isr=_brokers(value["isr"]),
            controller_epoch=_int32(value["controller_epoch"]),
            partition_epoch=version,
            recovering=value.get("leader_recovery_state", 0) == 1,
        )
    except (KeyError, TypeError, ValueError, OverflowError) as error:
        raise CorruptZnodeError(path, data, f"is not a valid partition state ({error!r})") from None


def _int32(value: Any) -> int:
    """Returns a JSON value as a 32-bit integer. Raises TypeError, ValueError or OverflowError."""
    if not _MIN_INT32 <= (number := int(value)) <= _MAX_INT32:
        raise ValueError(f"{number} does not fit in 32 bits")
    return number


def _brokers(ids: Any) -> tuple[int, ...]:
    """Returns a JSON list as broker ids. Raises TypeError, ValueError or OverflowError."""
    if not isinstance(ids, list):
        raise TypeError(f"{ids!r} is not a list of brokers")
    return _checked_brokers(tuple(map(int, ids)))


@lru_cache(maxsize=_ISR_CACHE_SIZE)
def _checked_brokers(brokers: tuple[int, ...]) -> tuple[int, ...]:
    if brokers and not _MIN_INT32 <= min(brokers) <= max(brokers) <= _MAX_INT32:
        raise ValueError(f"{brokers} has an id that does not fit in 32 bits")
    return brokers


def encode_topic(topic: TopicState) -> bytes:
    """Encodes a topic znode in version 3. `adding_replicas` and `removing_replicas` omit partitions that have none."""
    parts = sorted(topic.partitions.items())
    value: dict[str, Any] = {
        "removing_replicas": {str(p): list(a.removing) for p, a in parts if a.removing},
        "partitions": {str(p): list(a.replicas) for p, a in parts},
    }
    if topic.topic_id is not None:
        value["topic_id"] = topic.topic_id
    value |= {"adding_replicas": {str(p): list(a.adding) for p, a in parts if a.adding}, "version": 3}
    return json_bytes(value)


def decode_topic(name: str, data: bytes) -> TopicState:
    """Decodes a topic znode of version 1, 2 or 3."""
    if len(data) > _MAX_CACHED_BYTES:
        return _decode_topic(name, data)
    shared = _decode_small_topic(name, data)
    return TopicState(name=name, topic_id=shared.topic_id, partitions=shared.partitions.copy())


def _decode_topic(name: str, data: bytes) -> TopicState:
    path = topic_path(name)
    value = json_object(data, path)
    try:
        adding, removing = (dict((value.get(key) or {}).items()) for key in ("adding_replicas", "removing_replicas"))
        partitions = {
            _int32(p): _shared_assignment(
                _brokers(replicas),
                _brokers(adding[p]) if p in adding else (),
                _brokers(removing[p]) if p in removing else (),
            )
            for p, replicas in value["partitions"].items()
        }
    except (KeyError, TypeError, ValueError, OverflowError, AttributeError) as error:
        raise CorruptZnodeError(path, data, f"is not a valid assignment ({error!r})") from None
    topic_id = value.get("topic_id")
    if topic_id is not None and not (isinstance(topic_id, str) and _TOPIC_ID.fullmatch(topic_id)):
        raise CorruptZnodeError(path, data, f"{topic_id!r} is not a valid topic id")
    return TopicState(name=name, topic_id=topic_id, partitions=dict(sorted(partitions.items())))


_decode_small_topic = lru_cache(maxsize=_CACHE_SIZE)(_decode_topic)
_shared_assignment = lru_cache(maxsize=_ISR_CACHE_SIZE)(Assignment)
"""A reassignment rewrites its whole topic, and the evaluation keeps every version."""


def encode_reassignments(targets: Mapping[TopicPartition, Sequence[int]]) -> bytes:
    """Encodes /admin/reassign_partitions: the target replicas of each partition."""
    entries = [
        {"topic": tp.topic, "partition": tp.partition, "replicas": list(replicas)} for tp, replicas in targets.items()
    ]
    return json_bytes({"version": 1, "partitions": entries})


def decode_reassignments(data: bytes, path: str = REASSIGN_PARTITIONS) -> dict[TopicPartition, tuple[int, ...]]:
    """Decodes /admin/reassign_partitions. As in Kafka, the last entry of a partition wins."""
    entries = json_object(data, path).get("partitions")
    try:
        return {
            TopicPartition(_text(entry["topic"], "topic"), _int32(entry["partition"])): _brokers(entry["replicas"])
            for entry in entries or []
        }
    except (KeyError, TypeError, ValueError, OverflowError, AttributeError) as error:
        raise CorruptZnodeError(path, data, f"is not a valid reassignment ({error!r})") from None


def encode_log_dir_event(broker: int) -> bytes:
    """Encodes a broker's notification that one of its log directories has failed (Kafka 1.0+)."""
    return json_bytes({"version": 1, "broker": broker, "event": 1})


def decode_log_dir_event(data: bytes, path: str) -> int:
    """Returns the id of the broker whose log directory has failed. Raises CorruptZnodeError."""
    broker = json_object(data, path).get("broker")
    if type(broker) is not int:
        raise CorruptZnodeError(path, data, "has no valid broker id")
    return broker


def encode_cluster_id(cluster_id: str) -> bytes:
    """Encodes /cluster/id. The version is a string, as in Kafka."""
    return json_bytes({"version": "1", "id": cluster_id})


def decode_cluster_id(data: bytes, path: str = CLUSTER_ID) -> str:
    value = json_object(data, path)
    if not isinstance(value.get("id"), str):
        raise CorruptZnodeError(path, data, "has no id")
    return str(value["id"])


def json_bytes(value: Mapping[str, Any]) -> bytes:
    """Encodes JSON as Kafka does, without spaces."""
    return _COMPACT.encode(value).encode()


def _load(data: bytes, path: str) -> Any:
    try:
        return json.loads(data)
    except (ValueError, RecursionError) as error:  # RecursionError: nested too deeply
        raise CorruptZnodeError(path, data, f"is not valid JSON ({error})") from None


def json_object(data: bytes, path: str) -> dict[str, Any]:
    """Decodes a znode that holds a JSON object. Raises CorruptZnodeError."""
    value = _load(data, path)
    if not isinstance(value, dict):
        raise CorruptZnodeError(path, data, "is not a JSON object")
    return value
