"""Waits for a campaign's consumers: before the faults, before each restart, and at the end."""

from collections.abc import Callable, Collection, Sequence
from functools import partial

from kcontroller_chaos.analysis.clients.applications.alternatives import route
from kcontroller_chaos.analysis.clients.applications.expectation import Expectation
from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.progress import Progress
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US
from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.history.operations import CATCH_UP
from kcontroller_chaos.runner.applications.watch import POLL_US, Watch
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.process import OperationRecorder
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import NodeRefusedRequest
from pytest_kcontroller.runtime.ports import Clock

FIRST_PROGRESS_S = 300
"""The time for the first progress of a consumer that has fetched its input: Kafka's `max.poll.interval.ms`."""
REFUSED_S = 10
"""The time for the first fetch of a client whose request built-in nodes have refused."""
INPUT_S = 120
"""The time for the built-in producers to reach each partition again: Java's `delivery.timeout.ms`."""
BLIND_S = 90
"""What a consumer gets beyond its patience while its topics cannot be read. Kafka aborts a transaction after 70 s."""
MARGIN_US = 2_000_000
"""How long the run goes on after a stall, so that the evaluation finds it too."""
EXPECTED_POLL_US = 500_000


class ConsumerWaits:
    """No wait lasts beyond `deadline_us`, which leaves the time to end the run."""

    def __init__(
        self,
        watch: Watch,
        feed: Feed,
        clock: Clock,
        recorder: OperationRecorder,
        specs: Sequence[WorkloadSpec],
        deadline_us: int,
    ) -> None:
        self._watch = watch
        self._consumers = watch.consumers
        self._feed = feed
        self._clock = clock
        self._recorder = recorder
        self._specs = specs
        self._commands = {spec.id: spec.workload for spec in specs if isinstance(spec.workload, Command)}
        self._deadline_us = deadline_us

    async def _until(self, is_over: Callable[[], bool], limit_s: float = FOREVER, poll_us: int = POLL_US) -> None:
        until_us = min(self._deadline_us, self._clock.now_us() + scaled(limit_s) * 1e6)
        while not is_over() and self._clock.now_us() < until_us:
            await self._clock.sleep_us(poll_us)

    async def wait_for_start(self, is_running: Callable[[str], bool]) -> None:
        began_us = self._clock.now_us()

        def is_starting(name: str) -> bool:
            command = self._commands[name]
            consumer = self._consumers.all.get(name)
            has_started = self._watch.has_output(name) if consumer is None else consumer.first_us is not None
            if has_started or not command.catches_up or not is_running(name):
                return False
            return self._clock.now_us() < self._start_limit_us(command, consumer, began_us)

        await self._until(lambda: not any(map(is_starting, self._commands)))

    def _start_limit_us(self, command: Command, consumer: Progress | None, began_us: int) -> float:
        """A consumer that has fetched gets long, because it may write only once a minute."""
        limit_us = began_us + scaled(command.ready_s + command.catch_up_s) * 1e6
        if consumer is not None and consumer.has_start:
            return max(limit_us, began_us + scaled(FIRST_PROGRESS_S) * 1e6) if self._may_be_slow(consumer) else limit_us
        for refusal in self._feed.of(NodeRefusedRequest.kind):
            if refusal["needs_kafka"]:  # some clients work all the same
                refused_us: int = refusal["t_us"]
                return min(limit_us, refused_us + scaled(REFUSED_S) * 1e6)
        return limit_us

    def _may_be_slow(self, consumer: Progress) -> bool:
        """False if something else explains why the run sees no progress."""
        application = consumer.application
        if application.group and not self._consumers.groups_of(consumer):
            return False
        if any(self._watch.followers[topic].has_hung for topic in application.outputs):
            return False
        channels = consumer.channels
        return any(channel.places for channel in channels) and not any(channel.outputs for channel in channels)

    async def wait_before_restart(self, name: str) -> None:
        """Waits until the consumer has worked in each partition since the last healing, or has stalled."""
        consumer = self._consumers.all[name]
        faults = self._consumers.faults
        inputs = sorted(consumer.application.input_topics)
        awaited_us: int | None = None

        async def until(is_met: Callable[[], bool], limit_s: float = FOREVER) -> None:
            await self._until(lambda: self._has_verdict(consumer) or (not faults.active and is_met()), limit_s)

        def has_worked(healed_us: int) -> bool:
            return consumer.has_worked_since(healed_us, self._clock.now_us())

        self._feed.poll()
        self._watch.update()
        while faults.healed_us is not None and faults.healed_us != awaited_us:  # a further fault may come meanwhile
            awaited_us = faults.healed_us
            await until(partial(self._is_written, inputs, awaited_us), INPUT_S)
            await until(partial(self._watch.has_read_since, self._clock.now_us(), inputs), BLIND_S)
            await until(partial(has_worked, awaited_us))

    def _is_written(self, topics: Collection[str], healed_us: int) -> bool:
        """Whether the built-in producers have reached each partition of these topics again."""
        specs = [spec for spec in self._specs if isinstance(spec.workload, Produce) and str(spec.workload.acks) != "0"]
        partitions = [tp for spec in specs for tp in spec.partitions if tp.topic in topics]
        return all(self._recorder.acknowledged_us.get(tp, 0) > healed_us for tp in partitions)

    def _has_verdict(self, consumer: Progress) -> bool:
        """Whether more time cannot change it."""
        now_us = self._clock.now_us()
        if consumer.first_us is None or consumer.has_exited or now_us > consumer.stalled_us + MARGIN_US:
            return True
        lag_us = now_us - max(consumer.last_us, self._consumers.faults.healed_us or 0)
        may_be_blind = not consumer.is_done and not self._consumers.faults.active
        return may_be_blind and self._is_blind(consumer) and lag_us > consumer.patience_us + scaled(BLIND_S) * 1e6

    def _is_blind(self, consumer: Progress) -> bool:
        topics = [*sorted(consumer.application.input_topics), *consumer.application.outputs]
        times_us = [t_us for topic in topics for t_us in self._watch.followers[topic].blind_us[-1:]]
        return max(times_us, default=0) > self._clock.now_us() - AFTER_HEALING_US

    async def wait_for_input(self, healed_us: int) -> None:
        """Lets the input go on after the last healing, until each partition has a record from after it."""
        self._feed.poll()
        self._watch.update()  # the healing may have been a moment ago
        inputs = {topic for consumer in self._consumers.all.values() for topic in consumer.application.input_topics}
        if not inputs or self._consumers.faults.healed_us is None:
            return

        def is_over() -> bool:
            if all(map(self._has_verdict, self._consumers.all.values())):
                return True
            return self._clock.now_us() >= healed_us + AFTER_HEALING_US and self._is_written(inputs, healed_us)

        await self._until(is_over, INPUT_S)

    async def wait_at_end(self, is_running: Callable[[str], bool]) -> None:
        """Call it once the input has stopped."""
        consumers = self._consumers.all.values()
        inputs = sorted({topic for consumer in consumers for topic in consumer.application.input_topics})

        def are_settled() -> bool:
            return all(consumer.is_done or self._has_verdict(consumer) for consumer in consumers)

        for _ in consumers:  # the last output of each may be the input of another
            await self._until(partial(self._watch.has_read_since, self._clock.now_us(), inputs), BLIND_S)
            await self._until(are_settled)

        running = [name for name, command in self._commands.items() if command.catches_up and is_running(name)]
        entries = [(name, entry) for name in running for entry in self._watch.entries[name]]
        declared = [(name, entry) for name, entry in entries if not entry.source or entry.final_values]
        session_s = max(self._consumers.sessions_us.values(), default=0) / 1e6
        limit_s = max((self._commands[name].catch_up_s + session_s for name, _ in declared), default=0)

        def have_arrived() -> bool:
            return not any(is_running(name) and self._is_awaited(entry) for name, entry in declared)

        await self._until(have_arrived, limit_s, EXPECTED_POLL_US)
        await self._until(are_settled)  # those messages may be another consumer's input
        for consumer in consumers:
            if consumer.is_done or consumer.stalled_us < FOREVER:
                self._recorder.invoke(consumer.name, 0, CATCH_UP, {}).ok()

    def _is_awaited(self, entry: Expectation) -> bool:
        logs = self._watch.logs
        if entry.by_number:
            entry, logs = entry.split_by_number(logs, self._consumers.numbers)
        try:
            topics = route(entry.as_topics(logs, self._recorder.expected[entry.topic], lambda _: {}))
            if entry.source:
                return any(any(Messages(topic).wrong_final_values()) for topic in topics)
            return any(Messages(topic).awaited for topic in topics)
        except UsageError:  # the evaluation reports the record without an identity
            return False
