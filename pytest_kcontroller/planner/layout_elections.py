"""Runs elections in a layout with the controller's own code, for a selector or for Kafka's rule."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import partial
from itertools import islice
from typing import NamedTuple

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.batch_cluster import BatchCluster
from pytest_kcontroller.controller.decide.judge import ChoiceJudge, OwnRuleJudge
from pytest_kcontroller.controller.decide.leader import Elections
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr, TopicPartition, make_state
from pytest_kcontroller.model.config_input import config_input, needs_config
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import HistoryEvent, SelectorBadAnswer
from pytest_kcontroller.model.selection import LogEndsNeed, declared_reasons, defines_preferred_leader
from pytest_kcontroller.planner.proposal import PlanInput
from pytest_kcontroller.runtime.own_rule import has_own_rule
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.turns import CHUNK_SIZE

FLAG = "--selector"
_ADDRESS = Address("127.0.0.1", 9092)

States = Mapping[TopicPartition, LeaderAndIsr]
Leaders = dict[TopicPartition, int]


class SelectorFailedError(Exception):
    """The selector raised an exception, timed out or returned an invalid result. `details` are lines for its author."""

    def __init__(self, event: SelectorBadAnswer, failure: Failure, *, timed_out: bool) -> None:
        super().__init__(f"{event.topic}-{event.partition}, {failure.description}: {event.why}")
        self.details = [*event.traceback.splitlines(), f"input: {printable(event.input)}"]
        self.timed_out = timed_out


class Failure(NamedTuple):
    """What causes a batch of elections. `brokers` are dead or, in a controlled shutdown, stopping."""

    reason: ElectionReason
    brokers: tuple[int, ...]
    description: str


PREFERRED_ELECTION = Failure(ElectionReason.PREFERRED, (), "in a preferred election")


def state_of(isr: tuple[int, ...]) -> LeaderAndIsr:
    """Returns the state in which the first member of this ISR leads."""
    return make_state(leader=isr[0], leader_epoch=1, isr=isr, controller_epoch=1)


class LayoutElections:
    """A cluster whose first replicas lead, with all replicas in sync. Elections do not change it.

    If the controller crashes, the live broker with the lowest id takes over.
    Raises UsageError if the selector is unknown, or needs log ends.
    """

    def __init__(self, given: PlanInput) -> None:
        plugins = given.plugins
        layout = given.layout
        create = partial(plugins.selectors.make, given.choice, where=FLAG)
        selector = create()
        if LogEndsNeed.of(selector) is not LogEndsNeed.NEVER:
            what = f"the leader selector {selector.name!r} needs log ends, which a layout does not have"
            hint = "an order of replicas cannot follow their logs; choose a selector without `needs_log_ends`"
            raise UsageError(what, where=FLAG, hint=hint)
        self.name: str = selector.name
        self.racks = given.racks
        self.progress = given.progress
        self._controller = given.controller
        self.reasons: Sequence[ElectionReason] = declared_reasons(selector) or tuple(ElectionReason)
        self.defines_preferred_leader = ElectionReason.PREFERRED in self.reasons and defines_preferred_leader(selector)
        self.has_own_rule = has_own_rule(selector)
        self.needs_config = needs_config(selector)
        self._configs = {topic: config_input(layout.configs.get(topic)) for topic in layout.topics}
        self._events: list[HistoryEvent] = []

        record = self._events.append
        kafka = {reason: plugins.builtin_selector(reason) for reason in ElectionReason}
        chosen = kafka | dict.fromkeys(self.reasons, selector)
        for_rule = create()
        judges = {reason: ChoiceJudge(for_rule, kafka[reason], reason, record) for reason in self.reasons}
        self.judged_selector = Elections(chosen, kafka, record, limit_s=given.limit_s, judges=judges)
        self.selector = Elections(chosen, kafka, record, limit_s=given.limit_s)
        rules = {reason: OwnRuleJudge(for_rule, kafka[reason], reason, record) for reason in self.reasons}
        self.judged_kafka = Elections(kafka, kafka, record, judges=rules)
        """Kafka's rule, with the selector's own rule applied to its choices."""
        self.judged_final_election: Elections | None = None
        """The same for the preferred election, if the selector defines its result. A rule may keep state, so it is new."""
        if self.has_own_rule and self.defines_preferred_leader:
            preferred = ElectionReason.PREFERRED
            final_rule = OwnRuleJudge(create(), kafka[preferred], preferred, record)
            self.judged_final_election = Elections(kafka, kafka, record, judges={preferred: final_rule})

        self.context = Context(epoch=1, epoch_version=1)
        self.context.failed_over = True
        for broker in self.racks:
            self._register(broker)
        for topic, partitions in layout.topics.items():
            self.context.add_topic(topic, None)
            assigned = self.context.assign(topic, dict(enumerate(map(Assignment, partitions))))
            self.context.set_leadership({tp: state_of(partitions[tp.partition]) for tp in assigned})

    def replicas(self) -> Iterator[tuple[TopicPartition, tuple[int, ...]]]:
        """Yields each partition with its replicas, in the order in which the controller elects."""
        assignments = self.context.assignments
        return ((tp, assignments[tp].replicas) for tp in self.context.partitions())

    def states(self) -> States:
        """Returns the state of each partition, in the same order."""
        return {tp: state_of(replicas) for tp, replicas in self.replicas()}

    def reorder(self, tp: TopicPartition, replicas: tuple[int, ...]) -> None:
        """Changes a partition's order, and lets its first replica lead."""
        self.context.reassign(tp, Assignment(replicas))
        self.context.set_leadership({tp: state_of(replicas)})

    def elect(
        self, elections: Elections, failure: Failure, states: States, stage: str = ""
    ) -> tuple[Leaders, list[HistoryEvent]]:
        """Returns the leaders that one of this object's `Elections` chooses, and what the controller would record.

        A declined election has no entry. With a `stage`, the progress follows this batch. Raises SelectorFailedError.
        """
        context = self.context
        counts = context.leader_counts()
        configs = self._configs if self.needs_config else None
        leaders: Leaders = {}
        remaining = self.progress.track(stage, states.items()) if stage else iter(states.items())
        self._events.clear()
        with self._during(failure), closing(BatchCluster(context, configs)) as cluster:
            while chunk := dict(islice(remaining, CHUNK_SIZE)):
                choices = elections.choose(context, chunk, failure.reason, counts=counts, cluster=cluster)
                leaders |= {tp: choice.leader for tp, choice in zip(chunk, choices, strict=True) if choice is not None}
                for event in self._events:
                    if isinstance(event, SelectorBadAnswer):
                        timed_out = not elections.is_enabled(context, failure.reason)
                        raise SelectorFailedError(event, failure, timed_out=timed_out)
        return leaders, self._events[:]

    @contextmanager
    def _during(self, failure: Failure) -> Iterator[None]:
        context = self.context
        for broker in failure.brokers:
            if failure.reason is ElectionReason.CONTROLLED_SHUTDOWN:
                context.begin_shutdown(broker)
            else:
                context.unregister(broker)
        has_crashed = self._controller in failure.brokers and self._controller not in context.brokers
        context.node = min(context.brokers) if has_crashed else self._controller
        try:
            yield
        finally:
            for broker in failure.brokers:
                context.unregister(broker)
                self._register(broker)

    def _register(self, broker: int) -> None:
        self.context.register(Broker(id=broker, address=_ADDRESS, rack=self.racks[broker]))
