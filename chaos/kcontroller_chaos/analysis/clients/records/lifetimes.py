"""When a topic was meant to accept writes. A send that fails at another time shows no outage."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.clients.records.availability import Send
from kcontroller_chaos.analysis.clients.records.settings import Settings
from kcontroller_chaos.analysis.facts.changes import MarkerChange, TopicChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import AdminInvoke
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC


def find_lifetimes(history: History) -> dict[str, Sequence[Span]]:
    """Returns the lifetimes of the topics that an admin action created, or whose deletion was requested."""
    absences = defaultdict[str, list[Span]](list)
    for topic, span in (*_before_creation(history), *_after_deletion(history)):
        absences[topic].append(span)
    return {topic: ALWAYS.without(spans).spans for topic, spans in absences.items()}


def _before_creation(history: History) -> Iterator[tuple[str, Span]]:
    created_us = {change.name: change.write.t_us for change in reversed(facts_of(history).topics)}
    requested_us: dict[str, int] = {}
    for event in history.of(AdminInvoke):
        if event["action"] == "create_topic":
            requested_us.setdefault(event.get("topic", ""), event["t_us"])
    for topic, t_us in requested_us.items():
        yield topic, (-FOREVER, min(t_us, created_us.get(topic, FOREVER)))


def _after_deletion(history: History) -> Iterator[tuple[str, Span]]:
    """Yields the time from each request until it is withdrawn, or the topic is created again."""
    if not Settings(history).static(DELETE_TOPIC):
        return
    requested_us: dict[str, int] = {}
    deleted: set[str] = set()
    for change in facts_of(history).changes:
        if isinstance(change, MarkerChange) and not change.deleted:
            requested_us.setdefault(change.name, change.write.t_us)
        elif isinstance(change, MarkerChange | TopicChange) and change.name in requested_us:
            is_withdrawn = isinstance(change, MarkerChange) and change.name not in deleted
            if is_withdrawn or change.created:
                deleted.discard(change.name)
                yield change.name, (requested_us.pop(change.name), change.write.t_us)
            elif change.deleted:
                deleted.add(change.name)
    for topic, t_us in requested_us.items():
        yield topic, (t_us, FOREVER)


def clip_sends(sends: Sequence[Send], lifetime: Span) -> Iterator[Send]:
    """Yields the parts of the sends within the lifetime. A send that outlasts it has no result."""
    from_us, to_us = lifetime
    for send in sends:
        if from_us <= send.to_us and send.from_us < to_us:
            part = send if from_us <= send.from_us else send._replace(from_us=from_us)
            if part.to_us > to_us:
                part = part._replace(to_us=to_us, acknowledged=False, failed=False)
            yield part
