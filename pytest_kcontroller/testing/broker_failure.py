"""Times a selector on the failure of one broker, with the controller's own election code and a whole layout."""

from collections import Counter
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass, field
from itertools import cycle

from kcontroller_chaos.layouts.layout import Layout
from kcontroller_chaos.search.stopwatch import stopwatch
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.batch_cluster import BatchCluster
from pytest_kcontroller.controller.decide.judge import ChoiceJudge
from pytest_kcontroller.controller.decide.leader import Elections
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.config_input import config_input
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import HistoryEvent, PluginRuleFailed, SelectorCalled
from pytest_kcontroller.plugin.manager import Choice, Plugins
from pytest_kcontroller.testing.recorded_calls import violations_in
from pytest_kcontroller.testing.rules import TIME, Violation
from pytest_kcontroller.utils.turns import CHUNK_SIZE

REASONS = (ElectionReason.OFFLINE, ElectionReason.CONTROLLED_SHUTDOWN, ElectionReason.PREFERRED)
"""The elections after a broker's crash, before its shutdown, and after its return."""
PATIENCE = 10
"""How many times its limit a slow plugin gets, so that its other breaches show too."""


@dataclass(slots=True)
class BrokerFailure:
    """The elections for the partitions whose first replica is `broker`, or a preferred election of all partitions."""

    broker: int
    reason: ElectionReason
    partitions: int
    """The size of the layout."""
    calls: int = 0
    slowest_batch_s: float = 0.0
    violations: list[Violation] = field(default_factory=list)
    undecided: str = ""
    """Why the selector's own rule gave no verdict, if so."""


def fail_busiest_broker(
    plugins: Plugins, choice: Choice, reason: ElectionReason, layout: Layout, racks: Sequence[str], limit_s: float
) -> BrokerFailure:
    """A layout has no racks, so the brokers take `racks` in turn."""
    leaders = Counter(replicas[0] for partitions in layout.topics.values() for replicas in partitions)
    ((broker, _),) = leaders.most_common(1)
    context = _context(layout, racks, broker, reason)
    failure = BrokerFailure(broker, reason, leaders.total())
    _elect(plugins, choice, context, layout, failure, limit_s)
    if any(violation.rule == TIME for violation in failure.violations):
        _elect(plugins, choice, context, layout, failure, limit_s * PATIENCE)
    return failure


def _context(layout: Layout, racks: Sequence[str], failed: int, reason: ElectionReason) -> Context:
    controller = next((broker for broker in layout.brokers if broker != failed), failed)
    context = Context(epoch=1, epoch_version=1, node=controller)
    context.failed_over = True
    rack_of = dict(zip(layout.brokers, cycle(racks), strict=False))
    for broker in layout.brokers:
        context.register(Broker(id=broker, address=Address("127.0.0.1", 9092), rack=rack_of.get(broker)))
    for topic, partitions in layout.topics.items():
        context.add_topic(topic, None)
        for tp in context.assign(topic, dict(enumerate(map(Assignment, partitions)))):
            isr = partitions[tp.partition]
            if reason is ElectionReason.PREFERRED and isr[0] == failed:
                isr = (*isr[1:], failed)
            context.set_leadership({tp: LeaderAndIsr(leader=isr[0], leader_epoch=1, isr=isr, controller_epoch=1)})
    if reason is ElectionReason.OFFLINE:
        context.unregister(failed)
    elif reason is ElectionReason.CONTROLLED_SHUTDOWN:
        context.begin_shutdown(failed)
    return context


def _affected(context: Context, failure: BrokerFailure, *, defines_preferred: bool) -> list[TopicPartition]:
    """Returns the partitions that the controller passes to the selector.

    Only the selector can tell which leaders it prefers, so one that defines them gets every partition. Otherwise, only a
    crash causes an election for a partition with one replica.
    """
    if defines_preferred:
        return list(context.partitions())
    affected = []
    for tp in context.hosted_by(failure.broker):
        first, *followers = context.assignments[tp].replicas
        if first == failure.broker and (followers or failure.reason is ElectionReason.OFFLINE):
            affected.append(tp)
    return affected


def _elect(
    plugins: Plugins, choice: Choice, context: Context, layout: Layout, failure: BrokerFailure, limit_s: float
) -> None:
    def record(event: HistoryEvent) -> None:
        failure.violations += violations_in([{"kind": event.kind, **event.fields()}])
        if isinstance(event, SelectorCalled):  # it follows the batch, and precedes the judge
            failure.slowest_batch_s = max(failure.slowest_batch_s, elapsed_s())
        elif isinstance(event, PluginRuleFailed):
            failure.undecided = event.why

    reason = failure.reason
    builtin = plugins.builtin_selector(reason)
    judge = ChoiceJudge(plugins.selectors.make(choice), builtin, reason, record)
    chosen = {reason: plugins.selectors.make(choice)}
    elections = Elections(chosen, {reason: builtin}, record, limit_s=limit_s, judges={reason: judge})
    configs = {topic: config_input(layout.configs.get(topic)) for topic in layout.topics}
    affected = _affected(context, failure, defines_preferred=elections.defines_preferred_leader)
    failure.calls = len(affected)
    counts = context.leader_counts()
    with closing(BatchCluster(context, configs if elections.needs_config(context, reason) else None)) as cluster:
        for start in range(0, len(affected), CHUNK_SIZE):
            states = {tp: context.leadership[tp] for tp in affected[start : start + CHUNK_SIZE]}
            elapsed_s = stopwatch()
            elections.elect(context, states, reason, counts=counts, cluster=cluster)
