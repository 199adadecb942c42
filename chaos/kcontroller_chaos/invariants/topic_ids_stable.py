"""A topic's id never changes, and a topic that is recreated under the same name gets a new id (KIP-516).

A topic created by a tool older than Kafka 2.8 gets its id later, once.
"""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, is_topic, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.text import format_value
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError, decode_topic


class TopicIdsStable(Invariant):
    name = "topic-ids-stay"
    kind = SAFETY
    expected = "a topic's id never changes, and no two topics have the same id"
    source = "KIP-516 (topic ids)"

    def check(self, history: History) -> Verdict:
        ids: dict[str, str | None] = {}
        owners: dict[str, tuple[str, int]] = {}
        """Maps each id to its topic's path and creation zxid."""
        created: dict[str, int] = {}
        checks = 0
        for write in writes(history):
            if not is_topic(write.path):
                continue
            if write.type not in WRITES:
                ids.pop(write.path, None)
                created.pop(write.path, None)
                continue
            try:
                topic_id = decode_topic(write.path.rpartition("/")[2], str(write.data).encode()).topic_id
            except CorruptZnodeError:
                continue  # the controller skips it too
            checks += 1
            before = ids.get(write.path)
            topic = write.path, created.setdefault(write.path, write.zxid)
            owner = topic if topic_id is None else owners.setdefault(topic_id, topic)
            if (before is not None and topic_id != before) or owner != topic:
                seen = f"{write.path} has the id {format_value(topic_id)}"
                seen += f" after {before}" if owner == topic else f", which {owner[0]} got at zxid {owner[1]:#x}"
                return Verdict.violated(
                    checks, seen=seen, where=write.where, witness=write.witness(before=before, now=topic_id)
                )
            ids[write.path] = topic_id
        return Verdict.of(checks)
