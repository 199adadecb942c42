"""Replays ZooKeeper's log into `Facts`: sessions, registrations, topics, states, requests and configs."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from heapq import merge
from operator import attrgetter

from kcontroller_chaos.analysis.facts.changes import (
    Change,
    ConfigChange,
    ControllerChange,
    EpochChange,
    MarkerChange,
    PlanChange,
    RegistrationChange,
    StateChange,
    TopicChange,
    decoded,
)
from kcontroller_chaos.analysis.facts.periods import RequestPeriod, Tenure
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.checking import WRITES, Write, is_request_znode, nodes_of_sessions, writes
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.transactions import WIPE
from kcontroller_chaos.history.typed import ZkTxnLine
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.text import int_or_none
from pytest_kcontroller.zookeeper import znodes
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG,
    CONFIG_CHANGES,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
    decode_config_change,
)

BROKER_CONFIG_PREFIX = config_path(BROKER_CONFIGS, "")


@dataclass(slots=True)
class Facts:
    """What ZooKeeper's log shows. Everything is in zxid order."""

    nodes: Mapping[str, int]
    """The node of each session that has one."""
    txns: dict[int, ZkTxnLine] = field(default_factory=dict)
    """The transactions by zxid."""
    changes: list[Change] = field(default_factory=list)
    states: list[StateChange] = field(default_factory=list)
    topics: list[TopicChange] = field(default_factory=list)
    last_topics: dict[str, TopicChange] = field(default_factory=dict)
    """The last change of each topic."""
    configs: dict[str, list[ConfigChange]] = field(default_factory=dict)
    """By the path of the config. Those of all brokers are under BROKER_CONFIG_PREFIX."""
    requests: list[RequestPeriod] = field(default_factory=list)
    epochs: dict[int, int | None] = field(default_factory=dict)
    """zxid -> the value that it gave /controller_epoch, or None if that is not a number."""
    controllers: list[Tenure] = field(default_factory=list)
    brokers: dict[int, list[Tenure]] = field(default_factory=dict)
    opened: dict[int, list[tuple[int, str]]] = field(default_factory=dict)
    """Node -> the time and id of each session that it opened."""
    tampered_us: int = FOREVER
    """When another client first changed /controller_epoch or deleted a parent znode. Nothing is due after that."""

    def configs_for(self, topic: str) -> list[ConfigChange]:
        """Returns the changes of the topic's config and of the brokers' configs."""
        of_topic = self.configs.get(config_path(TOPIC_CONFIGS, topic), ())
        of_brokers = self.configs.get(BROKER_CONFIG_PREFIX, ())
        return list(merge(of_topic, of_brokers, key=attrgetter("position")))


@lru_cache(maxsize=1)  # most invariants and figures read the same history
def facts_of(history: History) -> Facts:
    """Returns the facts of a history. Do not modify them, because they are cached."""
    nodes = nodes_of_sessions(history)
    replay = memo_of(history).fold(
        _Replay,
        history.txns,
        lambda: _Replay(Facts(nodes)),
        lambda replay, txns: replay.extend(txns, writes(history)),
        given=nodes,
    )
    return replay.facts


def _zxid(step: Write | ZkTxnLine) -> int:
    return step.zxid if isinstance(step, Write) else int(step["zxid"])


class _Replay:
    def __init__(self, facts: Facts) -> None:
        self.facts = facts
        self._write_count = 0
        self._owned: dict[str, tuple[Tenure, Change]] = {}
        """The tenures that have not ended, by path, each with the creation of its znode."""
        self._states: dict[TopicPartition, StateChange] = {}
        self._requests: dict[str, RequestPeriod] = {}
        self._plan: Mapping[TopicPartition, tuple[int, ...]] = {}
        self._configs: dict[str, Mapping[str, str] | None] = {}

    def extend(self, txns: Sequence[ZkTxnLine], all_writes: Sequence[Write]) -> None:
        """Applies further transactions. `all_writes` has their writes after those of the earlier ones."""
        self.facts.txns.update((txn["zxid"], txn) for txn in txns)
        sessions = (txn for txn in txns if txn["type"] in ("create-session", "close-session", WIPE))
        steps: Iterable[Write | ZkTxnLine] = merge(all_writes[self._write_count :], sessions, key=_zxid)
        for step in steps:
            if not isinstance(step, Write):
                self.session(step)
            elif (change := self.write(step)) is not None:
                self.facts.changes.append(change)
        self._write_count = len(all_writes)

    def session(self, txn: ZkTxnLine) -> None:
        session = txn["session"]
        t_us = txn["t_us"]
        if txn["type"] == "create-session":
            if (node := self.facts.nodes.get(session)) is not None:
                self.facts.opened.setdefault(node, []).append((t_us, session))
            return
        for tenure, creation in list(self._owned.values()):
            if tenure.session == session or txn["type"] == WIPE:
                deletion = replace(creation.write, zxid=txn["zxid"], t_us=t_us, type="delete", data=None)
                self._end_tenure(deletion)
                self.facts.changes.append(replace(creation, write=deletion))

    def write(self, write: Write) -> Change | None:
        """Applies a write, and returns its change if it has one."""
        path = write.path
        parent, _, name = path.rpartition("/")
        if name == "state":
            tp = znodes.parse_state_path(path)
            if tp is not None:
                return self._state(write, tp)
        if parent == znodes.TOPICS:
            return self._topic(write, name)
        if parent == znodes.BROKER_IDS:
            broker = znodes.broker_of(name)
            if broker is not None:
                return self._tenure(RegistrationChange(write, broker), self.facts.brokers.setdefault(broker, []))
        if path == znodes.CONTROLLER:
            return self._tenure(ControllerChange(write), self.facts.controllers)
        if is_request_znode(path):
            return self._request(write, parent, name)

        tampers = path == znodes.CONTROLLER_EPOCH or (write.type == "delete" and path in znodes.PERSISTENT_PATHS)
        if tampers and write.session not in self.facts.nodes:
            self.facts.tampered_us = min(self.facts.tampered_us, write.t_us)
        if path == znodes.CONTROLLER_EPOCH:
            return self._epoch(write)
        return self._config(write) if path.startswith(f"{CONFIG}/") else None

    def _state(self, write: Write, tp: TopicPartition) -> Change:
        state = decoded(write, lambda data: znodes.decode_state(tp, data, write.version or 0))
        last = self._states.pop(tp, None)
        before = None if last is None else last.state
        last_readable = last
        if last is not None and last.state is None:
            last_readable = last.last_readable
        topic = self.facts.last_topics.get(tp.topic)
        assignments = {} if topic is None else topic.partitions

        change = StateChange(write, tp, state, before, last_readable, assignments)
        if not change.deleted:
            self._states[tp] = change
        self.facts.states.append(change)
        return change

    def _topic(self, write: Write, name: str) -> Change:
        topic = decoded(write, lambda data: znodes.decode_topic(name, data))
        change = TopicChange(write, name, topic, before={}, last_id=None)
        last = self.facts.last_topics.get(name)
        if last is not None and not last.deleted:
            change.before = last.partitions
            change.last_id = last.topic_id or last.last_id
        self.facts.last_topics[name] = change
        self.facts.topics.append(change)
        return change

    def _tenure(self, change: Change, tenures: list[Tenure]) -> Change:
        write = change.write
        node = self.facts.nodes.get(change.write.session)
        if write.path in self._owned:
            if node is None:
                tenures[-1].edited_us = min(tenures[-1].edited_us, write.t_us)
            if change.deleted:
                self._end_tenure(write)
        elif change.created:
            tenures.append(Tenure(node, write.session if write.ephemeral else "", write.zxid, write.t_us))
            self._owned[write.path] = tenures[-1], change
        return change

    def _end_tenure(self, deletion: Write) -> None:
        tenure, _ = self._owned.pop(deletion.path)
        tenure.end_us = deletion.t_us
        tenure.end_zxid = deletion.zxid

    def _epoch(self, write: Write) -> Change:
        epoch = int_or_none(write.data)
        self.facts.epochs[write.zxid] = epoch
        if self.facts.controllers:
            term = self.facts.controllers[-1]
            if term.zxid == write.zxid and term.node is not None:
                term.epoch = epoch
        return EpochChange(write)

    def _request(self, write: Write, parent: str, name: str) -> Change | None:
        if (earlier := self._requests.pop(write.path, None)) is not None:
            earlier.end_us = write.t_us
            earlier.closed = write
        if write.type in WRITES:
            period = RequestPeriod(opened=write, start_us=write.t_us)
            self._requests[write.path] = period
            self.facts.requests.append(period)

        if write.path == znodes.REASSIGN_PARTITIONS:
            before = self._plan
            self._plan = decoded(write, znodes.decode_reassignments) or {}
            return PlanChange(write, self._plan, before)
        return MarkerChange(write, name) if parent == znodes.DELETE_TOPICS else None

    def _config(self, write: Write) -> Change | None:
        path = write.path
        notified = write.path.startswith(f"{CONFIG_CHANGES}/")
        if notified:
            entity = decoded(write, lambda data: decode_config_change(data, path))
            if not entity:
                return None
            path = config_path(*entity)
        elif write.type in WRITES:
            self._configs[path] = decoded(write, lambda data: decode_config(data, path))
        else:
            self._configs[path] = {}

        change = ConfigChange(write, path, self._configs.get(path, {}), notified, len(self.facts.changes))
        key = BROKER_CONFIG_PREFIX if path.startswith(BROKER_CONFIG_PREFIX) else path
        self.facts.configs.setdefault(key, []).append(change)
        return change
