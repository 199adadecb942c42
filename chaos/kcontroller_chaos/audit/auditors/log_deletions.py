"""Checks that a broker deletes a log when it must, and only then."""

from collections import defaultdict

from kcontroller_chaos.audit.auditor import Findings, Observed
from kcontroller_chaos.audit.auditors._storage import StorageAuditor
from kcontroller_chaos.audit.exchanges import Exchange
from kcontroller_chaos.audit.logs import LogChange, StoredLog
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.messages import ApiKey
from pytest_kcontroller.wire.topic_ids import topic_id_text


class LogDeletions(StorageAuditor):
    """The rules:

    - `deleted`: a broker deletes a log only for an accepted StopReplica with deletion, or because a LeaderAndIsr has
      another topic id than the log.
    - `not-deleted`: no log remains in a live directory after such a StopReplica.
    - `other-topic`: a broker keeps or creates a replica's log only with a topic id that a LeaderAndIsr has had.
    """

    invariants = ("truncations-are-exact",)
    apis = (ApiKey.LEADER_AND_ISR,)

    def __init__(self, observed: Observed, findings: defaultdict[str, Findings]) -> None:
        super().__init__(observed, findings)
        self._requests = 0
        self._named: defaultdict[int | None, dict[str, dict[str | None, int]]] = defaultdict(dict)
        """Broker -> topic -> topic id -> the number of the last LeaderAndIsr with it, in the present process."""
        self._created_after: dict[StoredLog, int] = {}

    def handled(self, exchange: Exchange) -> None:
        self._requests += 1
        named = self._named[exchange.server]
        for topic in exchange.request.topic_states:
            named.setdefault(topic.topic_name, {})[topic_id_text(topic.topic_id)] = self._requests

    def logs_closed(self, node: int, directory: str | None, t_us: int) -> None:
        if directory is None:
            self._named.pop(node, None)

    def role_changed(self, node: int, tp: TopicPartition, t_us: int) -> None:
        log = self.live_log(node, tp)
        if log is not None and self.topic_ids.get(log) is not None and self.observed.roles.get(node, tp) is not None:
            self._check_topic_id(log, t_us)

    def replica_deleted(self, node: int, tp: TopicPartition, t_us: int) -> None:
        self.settle("deleted", node, tp, t_us)
        if self.live_log(node, tp) is not None:
            seen = f"broker {node} accepted a StopReplica that deletes {tp}, and kept the log"
            self.report.add("not-deleted", seen, node, tp, t_us=t_us)

    def created(self, log: StoredLog) -> None:
        self._created_after[log] = self._requests
        self._check_topic_id(log, self.observed.now_us())

    def _check_topic_id(self, log: StoredLog, t_us: int) -> None:
        named = self._named[log.node].get(log.tp.topic)
        topic_id = self.topic_ids.get(log)
        self.report.checks += 1
        if named and topic_id not in named and None not in named:
            uses = f"broker {log.node} uses a log with the topic id {topic_id} for {log.tp}"
            self.owe("other-topic", log, f"{uses}, whose id is {max(named, key=named.__getitem__)}", t_us)

    def changed(self, change: LogChange) -> None:
        log = change.log
        if change.operation != "delete":
            return
        self.report.checks += 1
        self.settle("other-topic", log.node, log.tp)
        named = self._named[log.node].get(log.tp.topic, {})
        topic_id = self.topic_ids.get(log)
        # A held request is applied after later ones have been read.
        since = min(self._created_after.get(log, 0), max(named.values(), default=0))
        if topic_id is None or all(other in (None, topic_id) or number < since for other, number in named.items()):
            seen = f"broker {log.node} deleted its log of {log.tp} without a StopReplica or a new topic id"
            self.owe("deleted", log, seen)
