"""Reads a snapshot of the controller, epoch, broker and partition znodes, and checks whether they have converged."""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import chain
from typing import Any

from pytest_kcontroller.model.cluster import (
    NO_LEADER,
    Assignment,
    Broker,
    LeaderAndIsr,
    TopicPartition,
    why_unavailable,
)
from pytest_kcontroller.model.history import KraftTree, ZkTree
from pytest_kcontroller.model.history.codes import Reason, Unfinished
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION, decode_partitions
from pytest_kcontroller.zookeeper.session import (
    Children,
    ConnectionLossError,
    GetChildren,
    GetData,
    MultiRead,
    Node,
    NoNodeError,
    ReadOp,
    ZkSession,
)
from pytest_kcontroller.zookeeper.store import CHUNK_OPS
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    CONTROLLER,
    CONTROLLER_EPOCH,
    DELETE_TOPICS,
    REASSIGN_PARTITIONS,
    TOPICS,
    CorruptZnodeError,
    broker_of,
    broker_path,
    decode_broker,
    decode_controller,
    decode_controller_epoch,
    decode_reassignments,
    decode_state,
    decode_topic,
    state_path,
    topic_path,
)

WHOLE_CLUSTER = "cluster"
"""The subject of a reason that concerns no single partition."""


@dataclass(frozen=True, slots=True)
class PartitionInfo:
    """One partition. `state` is None until a controller has created the state znode."""

    assignment: Assignment
    state: LeaderAndIsr | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Tree:
    """A snapshot of ZooKeeper. Without a controller, `controller` is None and `controller_owner`, its session, is 0."""

    controller: int | None
    controller_owner: int
    epoch: int
    brokers: Mapping[int, Broker] = field(default_factory=dict)
    partitions: Mapping[TopicPartition, PartitionInfo] = field(default_factory=dict)
    deleting: tuple[str, ...] = ()
    """The topics that are marked for deletion, sorted."""
    requested: Mapping[TopicPartition, tuple[int, ...]] = field(default_factory=dict)
    """The targets in /admin/reassign_partitions. Empty if that znode is corrupt."""

    electing: tuple[TopicPartition, ...] = ()
    """The partitions of a pending preferred leader election."""

    corrupt: Mapping[str, str] = field(default_factory=dict)
    """Path -> error, for each broker, topic or state znode that cannot be parsed. The other fields omit those znodes."""

    created_zxids: Mapping[str, int] = field(default_factory=dict, compare=False, repr=False)
    """The zxid that created each topic."""
    is_kraft: bool = field(default=False, repr=False)
    """Whether this is the state in the log of a KRaft controller, which is no broker."""

    def unelected(self) -> str | None:
        """Describes the pending preferred election, or returns None if there is none."""
        if not self.electing:
            return None
        return Reason(
            Unfinished.PREFERRED_ELECTION,
            f"the preferred election of {self.electing[0]} waits for the controller, node {self.controller}",
        )

    def leaderless(self, topic: str) -> str | None:
        """Describes a partition of the topic that has no leader, or returns None if all have one."""
        states = {tp: info.state for tp, info in sorted(self.partitions.items()) if tp.topic == topic}
        if not states:
            return self.corrupt.get(topic_path(topic)) or f"there is no topic {topic!r}"
        leaderless = next((tp for tp, state in states.items() if state is None or state.leader == NO_LEADER), None)
        return None if leaderless is None else f"{leaderless} has no leader{self.why_no_leader(leaderless)}"

    def why_no_leader(self, tp: TopicPartition) -> str:
        """Returns `: ` and the reason why `tp` cannot get a leader, or "" if the znodes show none."""
        info = self.partitions[tp]
        replicas = info.assignment.replicas
        if (unreadable := self.corrupt.get(state_path(tp))) is not None:
            return f": {unreadable}"
        if tp.topic in self.deleting:
            return ": its topic is being deleted"
        if not any(replica in self.brokers for replica in replicas):
            return f": {why_unavailable(replicas)}"
        if info.state is None and info.assignment.reassigning:
            return ": it gets its first leader when a broker joins or leaves, at a failover, or by an unclean election"
        if info.state is not None and not any(replica in self.brokers for replica in info.state.isr):
            return f": no member of its ISR {list(info.state.isr)} is registered, so it needs an unclean election"
        return ""

    def undeleted(self, topic: str) -> str | None:
        """Describes what the topic's deletion is waiting for, or returns None if the topic is deleted."""
        replicas = sorted(
            {r for tp, info in self.partitions.items() if tp.topic == topic for r in info.assignment.replicas}
        )
        if topic not in self.deleting:
            dropped = f"the controller drops the request if {DELETE_TOPIC.name} is false"
            return f"the topic {topic!r} exists and is not marked for deletion: {dropped}" if replicas else None
        if offline := [replica for replica in replicas if replica not in self.brokers]:
            nodes = f"node{'s' if len(offline) > 1 else ''} {', '.join(map(str, offline))}"
            return Reason(
                Unfinished.DELETION,
                f"the deletion of {topic!r} waits for {nodes}: a broker with replicas of it is not registered",
            )
        if not replicas:
            return Reason(
                Unfinished.DELETION, f"the deletion of {topic!r} is almost done: its deletion marker still exists"
            )
        return Reason(Unfinished.DELETION, f"the deletion of {topic!r} waits for {self._controller_name}")

    def being_reassigned(self, tp: TopicPartition) -> str | None:
        """Describes what the partition's reassignment is waiting for, or returns None if there is no reassignment."""
        info = self.partitions[tp]
        if not info.assignment.reassigning:
            message = f"the request to reassign {tp} waits for {self._controller_name}"
            return Reason(Unfinished.REASSIGNMENT, message) if tp in self.requested else None
        target = info.assignment.target
        isr = () if info.state is None else info.state.isr
        waits = f"the reassignment of {tp} to {list(target)} waits for"
        missing = next((replica for replica in target if replica not in isr), None)
        if missing is None:
            return Reason(Unfinished.REASSIGNMENT, f"{waits} {self._controller_name}")
        if missing in self.brokers and (info.state is None or info.state.leader == NO_LEADER):
            return Reason(Unfinished.REASSIGNMENT, f"{waits} a leader{self.why_no_leader(tp)}")
        return Reason(
            Unfinished.TARGET_NOT_IN_SYNC,
            f"{waits} replica {missing}, which is not in sync{self._offline_suffix(missing)}",
        )

    def not_reassigned(self, tp: TopicPartition, target: tuple[int, ...]) -> str | None:
        """Describes why the partition's replicas are not `target` yet, or returns None if they are."""
        if (reason := self.being_reassigned(tp)) is not None:
            return reason
        replicas = self.partitions[tp].assignment.replicas
        return None if replicas == target else f"the replicas of {tp} are {list(replicas)}"

    @property
    def _controller_name(self) -> str:
        return "a controller: there is none" if self.controller is None else f"the controller, node {self.controller}"

    def _offline_suffix(self, node: int) -> str:
        return "" if node in self.brokers else f": node {node} is not registered"

    def event(self) -> ZkTree | KraftTree:
        """Returns the snapshot as a history event."""
        return (KraftTree if self.is_kraft else ZkTree)(
            controller=self.controller,
            controller_owner=hex(self.controller_owner) if self.controller_owner else None,
            epoch=self.epoch,
            brokers=sorted(self.brokers),
            partitions=[partition_fields(tp, info) for tp, info in sorted(self.partitions.items())],
            deleting=list(self.deleting),
            electing=[str(tp) for tp in self.electing],
            requested={str(tp): list(target) for tp, target in sorted(self.requested.items())},
        )


def partition_fields(tp: TopicPartition, info: PartitionInfo) -> dict[str, object]:
    state = info.state
    return {
        "topic": tp.topic,
        "partition": tp.partition,
        "replicas": list(info.assignment.replicas),
        "adding": list(info.assignment.adding),
        "removing": list(info.assignment.removing),
        "leader": None if state is None else state.leader,
        "isr": None if state is None else list(state.isr),
        "leader_epoch": None if state is None else state.leader_epoch,
        "controller_epoch": None if state is None else state.controller_epoch,
        "version": None if state is None else state.partition_epoch,
    }


# Waits poll the whole tree, and most of it does not change between polls.
_broker = lru_cache(maxsize=1024)(decode_broker)
_topic = lru_cache(maxsize=1024)(decode_topic)
_state = lru_cache(maxsize=4096)(decode_state)


async def read_tree(session: ZkSession) -> Tree:
    """Reads the tree, not atomically. Retries after a connection loss. Raises SessionExpiredError."""
    controller, epoch, electing, request = await _nodes(
        session, [CONTROLLER, CONTROLLER_EPOCH, PREFERRED_ELECTION, REASSIGN_PARTITIONS]
    )
    ids = sorted(id_ for name in await _children(session, BROKER_IDS) if (id_ := broker_of(name)) is not None)
    topics = await _children(session, TOPICS)
    deleting = await _children(session, DELETE_TOPICS)
    decoder = _Decoder()
    found = await _nodes(session, [broker_path(b) for b in ids])
    brokers = decoder.decode(ids, found, lambda broker, node: _broker(broker, node.data, node.stat.czxid))
    found = await _nodes(session, [topic_path(t) for t in topics])
    created_zxids = decoder.decode(topics, found, lambda _, node: node.stat.czxid)
    assigned = {
        TopicPartition(name, number): assignment
        for name, topic in decoder.decode(topics, found, lambda name, node: _topic(name, node.data)).items()
        for number, assignment in topic.partitions.items()
    }
    tps = sorted(assigned)
    found = await _nodes(session, [state_path(tp) for tp in tps])
    states = decoder.decode(tps, found, lambda tp, node: _state(tp, node.data, node.stat.version))
    return Tree(
        controller=None if controller is None else decode_controller(controller.data),
        controller_owner=0 if controller is None else controller.stat.ephemeral_owner,
        epoch=0 if epoch is None else decode_controller_epoch(epoch.data),
        brokers=brokers,
        partitions={tp: PartitionInfo(assigned[tp], states.get(tp)) for tp in tps},
        deleting=tuple(sorted(deleting)),
        electing=() if electing is None else _electing(electing.data),
        requested={} if request is None else _requested(request.data),
        corrupt=decoder.errors,
        created_zxids=created_zxids,
    )


class _Decoder:
    """Decodes many znodes and collects the errors, so that a corrupt znode does not hide the others."""

    def __init__(self) -> None:
        self.errors: dict[str, str] = {}

    def decode[K, V](self, keys: Sequence[K], nodes: Sequence[Node | None], read: Callable[[K, Node], V]) -> dict[K, V]:
        """Returns the decoded value of each znode that exists and is valid."""
        values: dict[K, V] = {}
        for key, node in zip(keys, nodes, strict=True):
            if node is not None:
                try:
                    values[key] = read(key, node)
                except CorruptZnodeError as error:
                    self.errors[error.path] = str(error)
        return values


def _electing(data: bytes) -> tuple[TopicPartition, ...]:
    """Decodes the pending preferred election. A corrupt znode, which the controller leaves in place, gives none."""
    try:
        return decode_partitions(data, PREFERRED_ELECTION)
    except CorruptZnodeError:
        return ()


def _requested(data: bytes) -> Mapping[TopicPartition, tuple[int, ...]]:
    try:
        return decode_reassignments(data)
    except CorruptZnodeError:
        return {}


async def read_leader(session: ZkSession, tp: TopicPartition) -> int | None:
    """Returns the leader in the partition's state znode, or None. Raises SessionExpiredError."""
    path = state_path(tp)
    (node,) = await _nodes(session, [path])
    leader = NO_LEADER if node is None else _state(tp, node.data, node.stat.version).leader
    return None if leader == NO_LEADER else leader


async def _nodes(session: ZkSession, paths: list[str]) -> list[Node | None]:
    """Returns the znodes in order, with None for missing ones."""
    found = await _all(session, [GetData(path) for path in paths])
    return [node if isinstance(node, Node) else None for node in found]


async def _children(session: ZkSession, path: str) -> list[str]:
    (found,) = await _all(session, [GetChildren(path)])
    return list(found.names) if isinstance(found, Children) else []


async def _all(session: ZkSession, reads: list[ReadOp]) -> list[object]:
    """Runs the reads in batches, because waits repeat them often."""
    parts = [tuple(reads[at : at + CHUNK_OPS]) for at in range(0, len(reads), CHUNK_OPS)]
    while True:
        responses = await asyncio.gather(*(session.submit(MultiRead(part)) for part in parts), return_exceptions=True)
        if any(isinstance(response, ConnectionLossError) for response in responses):
            continue
        results: list[object] = []
        for response in responses:
            if isinstance(response, BaseException):
                raise response
            assert isinstance(response, tuple)
            results += response
        for result in results:
            if isinstance(result, BaseException) and not isinstance(result, NoNodeError):
                raise result
        return results


def unsettled(
    tree: Tree, sessions: Mapping[int, int], nodes: Collection[int], held: Collection[int] = ()
) -> str | None:
    """Returns the first reason why the znodes have not converged, or None if they have.

    `sessions` maps each running node to its session, and `nodes` lists all nodes of the cluster. External brokers
    (stubs or Apache Kafka) may be registered too, and are assumed to be live. The nodes in `held` need not be in any
    ISR, and work may wait for them.
    """
    if tree.corrupt:
        return next(iter(tree.corrupt.values()))
    external = [broker for broker in tree.brokers if broker not in nodes]
    stalled = _moves_waiting_for(tree, held) if held else set()
    stalled_topics = {tp.topic for tp in stalled}
    pending = chain(
        (tree.undeleted(topic) for topic in tree.deleting if topic not in stalled_topics),
        [tree.unelected()],
        (tree.being_reassigned(tp) for tp in sorted(tree.partitions) if tp not in stalled),
        (_check_partition(tree, tp, sessions, external, held) for tp in sorted(tree.partitions)),
    )
    return _check_members(tree, sessions, external) or next(filter(None, pending), None)


def _moves_waiting_for(tree: Tree, nodes: Collection[int]) -> set[TopicPartition]:
    """Returns the partitions whose reassignment needs one of the nodes to join the ISR."""
    waiting = set()
    for tp, info in tree.partitions.items():
        if info.assignment.reassigning and info.state is not None:
            missing = set(info.assignment.target) - set(info.state.isr)
            if not missing.isdisjoint(nodes):
                waiting.add(tp)
    return waiting


def unfinished(tree: Tree, sessions: Mapping[int, int], nodes: Collection[int]) -> dict[str, str]:
    """Like `unsettled`, but returns every reason by its subject, and leaves out the work that is rightly waiting.

    A subject is WHOLE_CLUSTER, a partition, or the first partition of a topic that is being deleted. Work rightly waits
    for a broker that is not registered, and for a partition that cannot get a leader.
    """
    external = [broker for broker in tree.brokers if broker not in nodes]
    reasons = {WHOLE_CLUSTER: _check_members(tree, sessions, external) or tree.unelected()}
    waiting = {tp.topic for tp, info in tree.partitions.items() if not _registered(tree, info.assignment.replicas)}
    for topic in tree.deleting:
        reasons[str(TopicPartition(topic, 0))] = None if topic in waiting else tree.undeleted(topic)
    for tp, info in sorted(tree.partitions.items()):
        if not tree.why_no_leader(tp):
            moving = tree.being_reassigned(tp) if _registered(tree, info.assignment.target) else None
            reasons[str(tp)] = moving or _check_partition(tree, tp, sessions, external)
    return {subject: reason for subject, reason in reasons.items() if reason}


def _registered(tree: Tree, brokers: Sequence[int]) -> bool:
    return all(broker in tree.brokers for broker in brokers)


def _check_members(tree: Tree, sessions: Mapping[int, int], external: Collection[int]) -> str | None:
    if reason := _check_controller(tree, sessions, external):
        return reason
    if sorted(tree.brokers) != sorted([*sessions, *external]):
        return Reason(
            Unfinished.NODES,
            f"the registered brokers are {sorted(tree.brokers)}, but the running nodes are {sorted(sessions)}",
        )
    return None


def _check_controller(tree: Tree, sessions: Mapping[int, int], external: Collection[int]) -> str | None:
    if tree.is_kraft or tree.controller in external:
        return None
    if tree.controller is None or tree.controller not in sessions:
        return Reason(
            Unfinished.CONTROLLER, f"/controller names {tree.controller}, but the running nodes are {sorted(sessions)}"
        )
    own = sessions[tree.controller]
    if own != tree.controller_owner:
        return Reason(
            Unfinished.CONTROLLER,
            f"/controller belongs to session {tree.controller_owner:#x}, node {tree.controller} has {own:#x}",
        )
    return None


def report_mismatch(tree: Tree, active: Mapping[int, bool], metadata: Mapping[int, object]) -> str | None:
    """Returns the first difference between the nodes' reports and ZooKeeper, or None.

    `active` is True for each node that claims to be the controller. `metadata` holds each node's
    `MetadataCache.to_json`.
    """
    claimants = sorted(node for node, is_active in active.items() if is_active)
    if claimants != [node for node in active if node == tree.controller]:
        return Reason(
            Unfinished.CONTROLLER,
            f"nodes that claim to be the controller: {claimants or 'none'}; /controller names {tree.controller}",
        )
    return _check_metadata(tree, metadata)


def _check_partition(
    tree: Tree, tp: TopicPartition, running: Mapping[int, int], external: Collection[int], held: Collection[int] = ()
) -> str | None:
    """Checks that a partition has converged. Skips the ISR check if a replica is on an external broker."""
    live = [*running, *external]
    info = tree.partitions[tp]
    if info.state is None:
        return Reason(Unfinished.LEADER, f"{tp} has no state{tree.why_no_leader(tp) or ' yet'}")
    alive = [replica for replica in info.assignment.replicas if replica in live]
    if not any(replica in live for replica in info.state.isr):
        return None
    if info.state.leader not in live:
        return Reason(Unfinished.LEADER, f"{tp} is led by {info.state.leader}, which is not live")
    due = [replica for replica in alive if replica not in held or replica in info.state.isr]
    if sorted(info.state.isr) != sorted(due) and not any(replica in external for replica in alive):
        return Reason(Unfinished.ISR, f"{tp} has the ISR {list(info.state.isr)}, its live replicas are {alive}")
    return None


def _check_metadata(tree: Tree, metadata: Mapping[int, object]) -> str | None:
    known = sorted(metadata)
    for node in known:
        if metadata[node] is None:
            return Reason(Unfinished.METADATA, f"node {node} does not report its metadata")
        if metadata[node] != metadata[known[0]]:
            return Reason(Unfinished.METADATA, f"nodes {known[0]} and {node} have different metadata")
        if node != known[0]:
            continue  # equal to the first node's metadata, which matches ZooKeeper
        for key, expected, actual in metadata_pairs(tree.event().fields(), metadata[node]):
            if actual != expected:
                store = "the controller" if tree.is_kraft else "ZooKeeper"
                return Reason(
                    Unfinished.METADATA,
                    f"the metadata of node {node} for {key} is {actual}, but {store} has {expected}",
                )
    return None


_STATE = {"leader": "leader", "leader_epoch": "leader_epoch", "isr": "isr", "partition_epoch": "version"}
"""Maps field names in `MetadataCache.to_json` to those in `Tree.event`."""
_CLIENT_STATE = {name: name for name in ("leader", "leader_epoch", "isr", "replicas")}
"""The same for a Kafka broker's Metadata response, which has no partition epoch."""


def unknown_leader(tree: Tree, topic: str | None, node: int, metadata: Mapping[str, Any] | None) -> str | None:
    """Describes a partition of `topic`, or of any topic, for which the node's metadata lacks the tree's leader."""
    if metadata is None:
        return f"node {node} does not report its metadata"
    for tp, info in sorted(tree.partitions.items()):
        if topic in (None, tp.topic) and info.state is not None and tp.topic not in tree.deleting:
            known = metadata["partitions"].get(str(tp))
            if known is None or known["leader_epoch"] < info.state.leader_epoch:
                return f"node {node} does not know yet that node {info.state.leader} leads {tp}"
    return None


def metadata_pairs(tree: Mapping[str, Any], metadata: Any) -> list[tuple[str, Any, Any]]:
    """Pairs the fields of `Tree.event` with a node's `MetadataCache.to_json`, as (name, ZooKeeper's value, node's
    value).

    A partition that has no state znode yet, or is being deleted, counts as absent from ZooKeeper.
    """
    pairs: list[tuple[str, Any, Any]] = [
        ("controller", tree["controller"], metadata["controller"]),
        ("brokers", tree["brokers"], sorted(int(broker) for broker in metadata["brokers"])),
    ]
    in_zookeeper = {
        f"{info['topic']}-{info['partition']}": info
        for info in tree["partitions"]
        if info["leader"] is not None and info["topic"] not in tree["deleting"]
    }
    for name in sorted(in_zookeeper | metadata["partitions"]):
        info = in_zookeeper.get(name)
        known = metadata["partitions"].get(name)
        keys = _CLIENT_STATE if known and "partition_epoch" not in known else _STATE
        expected = info and {cache_key: info[tree_key] for cache_key, tree_key in keys.items()}
        pairs.append((name, expected, known and {cache_key: known[cache_key] for cache_key in keys}))
    return pairs
