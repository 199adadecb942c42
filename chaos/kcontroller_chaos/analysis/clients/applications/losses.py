"""Explains why the logs of a tracked topic lack a record that was acknowledged."""

from kcontroller_chaos.analysis.clients.applications.matching import Mention
from kcontroller_chaos.analysis.clients.applications.topic import Sent, Topic
from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.entries import (
    ACKS_ALL,
    PartitionLedger,
    Produced,
)
from kcontroller_chaos.analysis.clients.records.relayed_acks import relayed_acks
from kcontroller_chaos.analysis.clients.records.terms import (
    ACKS_BELOW_ALL,
    DELAYED_ISR_REQUEST,
    LAST_REPLICA_LOST_DATA,
    RESTART_DURING_FAILOVER,
    UNCLEAN_ELECTION,
    UNEXPLAINED,
)
from kcontroller_chaos.analysis.faults import describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US
from kcontroller_chaos.history.operations import OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model.cluster import TopicPartition

_CAUSES = {
    ACKS_BELOW_ALL: "a new leader need not have the record",
    UNCLEAN_ELECTION: "a broker outside the ISR became the leader",
    LAST_REPLICA_LOST_DATA: "the last in-sync replica lost its data and led again",
    RESTART_DURING_FAILOVER: "a broker lost its data during a controller failover, stayed in the ISR and led",
    DELAYED_ISR_REQUEST: "a broker lost its data, joined the ISR through an older request and led",
    UNEXPLAINED: "no leader change or disk fault allows the loss; is the reported value the one that was sent?",
}


class Losses:
    """The leader changes of one topic, applied to its sends. Faults from before `since_us` are not named."""

    def __init__(self, topic: Topic, history: History, since_us: int) -> None:
        self._topic = topic
        self._history = history
        self._since_us = since_us
        self._relayed_acks = relayed_acks(history).get(topic.name)

        ledgers = {TopicPartition(topic.name, number): PartitionLedger() for number in sorted(topic.logs)}
        for number, sent in enumerate(topic.sent):
            ledger = ledgers.get(TopicPartition(topic.name, sent.partition or 0))
            if ledger is not None:
                ledger.produced[str(number)] = _produced(sent)
        self._causes = Causes(history, ledgers)
        self.settings = self._causes.settings
        self.deleted_us = self._causes.deleted_topics.get(topic.name, -FOREVER)
        self._at = {(record.partition, record.offset): record for log in topic.logs.values() for record in log.records}

        self.epochs_us: dict[tuple[int, int], int] = {}
        """The earliest time at which each partition can have entered each leader epoch."""
        for tp in ledgers:
            for term in self._causes.of(tp).terms:
                self.epochs_us.setdefault((tp.partition, term.leader_epoch), term.t_us - CLOCK_SLACK_US)

    def found_at(self, report: Mention) -> ConsumedRecord | None:
        if report.partition is None or report.offset is None:
            return None
        return self._at.get((report.partition, report.offset))

    def doubt(self, report: Mention) -> str:
        """Returns why the logs cannot prove that the record is absent."""
        logs = self._topic.logs_of(report)
        if not logs:
            return "the cluster has no such partition" if self._topic.logs else "the cluster has no such topic"
        if self.found_at(report):
            return ""
        return next((log.doubt for log in logs.values() if log.doubt), "")

    def cause(self, sent: Sent) -> str:
        """Returns why the record may be lost, or `UNEXPLAINED`.

        If neither the test nor the relay knows `acks`, a loss that only acks=1 explains suggests that setting.
        """
        found = self.found_at(sent)
        produced = _produced(sent)
        leaderships = [self._causes.of(tp) for tp in self._topic.logs_of(sent)]
        replaced_in = None if found is None else found.leader_epoch
        known_acks = self._acks(sent)
        possible_acks = (ACKS_ALL, 1) if known_acks is None else (known_acks,)
        for acks in possible_acks:
            produced.acks = acks
            for leaders in leaderships:
                seen = produced.acknowledgement
                if sent.node is None:
                    seen = leaders.locate(seen)
                cause = leaders.explain(seen, replaced_in)
                if cause != UNEXPLAINED:
                    return cause
        return UNEXPLAINED

    def describe(self, sent: Sent, cause: str) -> str:
        why = _CAUSES[cause]
        if cause == ACKS_BELOW_ALL:
            acks = self._acks(sent)
            why = f"if the producer has acks=1, {why}" if acks is None else f"with acks={acks}, {why}"
        return f"cause: {cause} ({why}); {self._faults(sent, cause)}"

    def _acks(self, sent: Sent) -> int | None:
        return self._relayed_acks if sent.acks is None else sent.acks

    def _faults(self, sent: Sent, cause: str) -> str:
        """Names the first leader change that fits the cause, and the faults up to it."""
        fitting = []
        for tp in self._topic.logs_of(sent):
            for term in self._causes.of(tp).terms:
                fits_cause = term.cause == cause or (cause == ACKS_BELOW_ALL and term.leader_epoch != 0)
                if fits_cause and term.t_us >= sent.sent_us:
                    fitting.append(term)
        if not fitting:
            return describe_faults(self._history, sent.t_us, FOREVER, self._since_us)

        # The first one after the acknowledgement, or else the last one before it.
        term = min(fitting, key=lambda term: (term.t_us < sent.t_us, abs(term.t_us - sent.t_us)))
        faults = describe_faults(self._history, min(sent.t_us, term.t_us), term.t_us, self._since_us)
        return f"broker {term.leader} became the leader at {seconds(term.t_us)}, {faults}"


def _produced(sent: Sent) -> Produced:
    return Produced(
        sent_us=sent.sent_us,
        acks=ACKS_ALL if sent.acks is None else sent.acks,
        idempotent=False,
        outcome=OK if sent.acknowledged and sent.partition is not None else "info",
        t_us=sent.t_us,
        offset=-1 if sent.offset is None else sent.offset,
        node=sent.node,
        leader_epoch=sent.leader_epoch,
    )
