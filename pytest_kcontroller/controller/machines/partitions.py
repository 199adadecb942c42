"""The partition state machine (kafka.controller.ZkPartitionStateMachine, 3.9).

`transition` is PartitionStateMachine.handleStateChanges. In older Kafka, `_initialise` is
initializeLeaderAndIsrForPartition, and `_elect` is electLeaderForPartition.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from dataclasses import replace

from pytest_kcontroller.controller.batch import Batch, Requests
from pytest_kcontroller.controller.configs import Configs
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.batch_cluster import BatchCluster
from pytest_kcontroller.controller.decide.leader import Elected, Elections, LogEnds, first_leader
from pytest_kcontroller.controller.log_ends import LogEndReader
from pytest_kcontroller.controller.machines.rejections import StateChangeLog
from pytest_kcontroller.controller.machines.states import Failures, States, StateZnodes
from pytest_kcontroller.controller.probe import trace_transitions
from pytest_kcontroller.controller.skipped import Skipped
from pytest_kcontroller.controller.transitions import PARTITION_FROM, FailureReason, PartitionState, PartitionTransition
from pytest_kcontroller.model.cluster import NO_LEADER, Broker, LeaderAndIsr, TopicPartition, why_unavailable
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import LeaderElected, Record, SelectorPreferred, SelectorWaited, SelectorWaiting
from pytest_kcontroller.utils.turns import Chunks
from pytest_kcontroller.zookeeper.znodes import topic_path

FIRST_LEADER = "new"
"""The election reason recorded for a partition's first leader."""


class PartitionMachine:
    """The partition state machine of the active controller. Each controller election creates a new one."""

    def __init__(
        self,
        context: Context,
        states: StateZnodes,
        elections: Elections,
        requests: Requests,
        configs: Configs,
        state_change_log: StateChangeLog,
        record: Record,
        skipped: Skipped,
        log_ends: LogEndReader,
        on_unclean_election: Callable[[], None],
    ) -> None:
        self._context = context
        self._states = states
        self._elections = elections
        self._configs = configs
        self._requests = requests
        self._state_change_log = state_change_log
        self._record = record
        self._skipped, self._log_ends = skipped, log_ends
        self._on_unclean_election = on_unclean_election
        self._elected: dict[TopicPartition, None] = {}

    def take_elected(self) -> list[TopicPartition]:
        """The partitions under reassignment that got a new leader since the last call."""
        elected, self._elected = self._elected, {}
        return list(elected)

    async def start(self) -> None:
        """Derives each partition's state at failover, then runs elections for those without a live leader."""
        context = self._context
        leadership = self._context.leadership
        async for chunk in Chunks(context.partitions()):
            by_state: dict[PartitionState, list[TopicPartition]] = {}
            for tp in chunk:
                if (known := leadership.get(tp)) is None:
                    state = PartitionState.NEW
                else:
                    state = PartitionState.ONLINE if context.live(known.leader) else PartitionState.OFFLINE
                by_state.setdefault(state, []).append(tp)
            for state, tps in by_state.items():
                context.set_partition_state(tps, state)
        await self.trigger_online("Failover")

    async def trigger_online(self, cause: str, topic: str | None = None) -> bool:
        """Runs elections for all new or offline partitions, or for those of `topic`. Returns whether any got a leader.

        Source: triggerOnlinePartitionStateChange, triggerOnlineStateChangeForPartitions.
        """
        context = self._context
        waiting = context.excluding_deleted(context.partitions_in(PartitionState.NEW, PartitionState.OFFLINE))
        if topic is not None:
            waiting = [tp for tp in waiting if tp.topic == topic]
        online = PartitionTransition(target=PartitionState.ONLINE, cause=cause, election=ElectionReason.OFFLINE)
        failures = await self.transition(waiting, online)
        return len(failures) < len(waiting)

    async def transition(self, tps: Iterable[TopicPartition], to: PartitionTransition) -> Failures:
        """Moves partitions to the target state. Returns those that failed, with the reason. Raises FencedError."""
        legal, failures = await self._split_legal(tps, to.target)
        trace_transitions(legal, self._context.partition_states, to.target)
        if to.target is PartitionState.ONLINE:
            failures |= await self._online(legal, to)
        else:  # no write here: the replica transitions update ZooKeeper
            async for chunk in Chunks(legal):
                self._context.set_partition_state(chunk, to.target)
        self._state_change_log.report("partition", to.target, to.cause, failures)
        return failures

    async def _split_legal(
        self, tps: Iterable[TopicPartition], target: PartitionState
    ) -> tuple[list[TopicPartition], Failures]:
        legal: list[TopicPartition] = []
        failures: Failures = {}
        origins = PARTITION_FROM[target]
        states = self._context.partition_states
        async for chunk in Chunks(tps):
            for tp in chunk:
                if states.get(tp, PartitionState.NON_EXISTENT) in origins:
                    legal.append(tp)
                else:
                    failures[tp] = FailureReason.ILLEGAL
        return legal, failures

    async def _online(self, tps: Sequence[TopicPartition], to: PartitionTransition) -> Failures:
        new: list[TopicPartition] = []
        old: list[TopicPartition] = []
        states = self._context.partition_states
        async for chunk in Chunks(tps):
            for tp in chunk:
                (new if states[tp] is PartitionState.NEW else old).append(tp)
        batch = self._requests.batch()
        failures: Failures = {}
        if new:
            failures |= await self._initialise(new, batch)
        if old:
            failures |= await self._elect(old, to, batch)
        await self._requests.send(batch)
        return failures

    async def _initialise(self, tps: Sequence[TopicPartition], batch: Batch) -> Failures:
        """Creates the state of new partitions. As in Kafka, one that already has a state stays New."""
        first: States = {}
        unelected: Failures = {}
        async for chunk in Chunks(tps):
            for tp in chunk:
                if (state := first_leader(self._context, tp)) is None:
                    unelected[tp] = FailureReason.NO_LEADER
                    self._report(tp, f"gets no leader: {self._why_no_first_leader(tp)}")
                else:
                    first[tp] = state
                    if len(replicas := self._context.assignments[tp].replicas) > len(frozenset(replicas)):
                        self._report(tp, f"lists a broker twice in its replicas {list(replicas)}")
        if self._elections.defines_preferred_leader:
            first |= await self._select_first_leaders(first)
        changed = await self._states.create(first)
        async for written in Chunks(changed.written.items()):
            self._on_elected(dict(written), FIRST_LEADER)
            for tp, state in written:
                batch.leader_and_isr(state.isr, tp, state, is_new=True)
        return unelected | changed.failed

    async def _select_first_leaders(self, first: States) -> States:
        """Returns the new states for which the `preferred` selector chooses a leader. Their ISRs stay complete."""
        selected: States = {}
        counts = self._context.leader_counts()
        reason = ElectionReason.PREFERRED
        with closing(await self._batch_cluster(first, reason)) as cluster:
            async for chunk in Chunks(first.items()):
                leaderless = {tp: replace(state, leader=NO_LEADER) for tp, state in chunk}
                elections = self._elections.elect(self._context, leaderless, reason, counts=counts, cluster=cluster)
                self._record_preferred(elections)
                for tp, election in elections:
                    if election is not None:
                        selected[tp] = replace(first[tp], leader=election.state.leader)
        return selected

    async def _batch_cluster(self, states: States, reason: ElectionReason) -> BatchCluster:
        """Reads the topics' configs anew for each batch, but only for a selector that needs them."""
        if not states or not self._elections.needs_config(self._context, reason):
            return BatchCluster(self._context)
        topics = dict.fromkeys(tp.topic for tp in states)
        return BatchCluster(self._context, await self._configs.of_topics(topics))

    def _record_preferred(self, elections: Iterable[tuple[TopicPartition, Elected | None]]) -> None:
        leaders = {tp: NO_LEADER if election is None else election.state.leader for tp, election in elections}
        if leaders:
            self._record(SelectorPreferred.of_leaders(leaders, epoch=self._context.epoch))

    def _why_no_first_leader(self, tp: TopicPartition) -> str:
        replicas = self._context.assignments[tp].replicas
        if any(replica in self._context.brokers for replica in replicas):
            return f"none of its replicas {list(replicas)} is online"
        return why_unavailable(replicas)

    def _report(self, tp: TopicPartition, problem: str) -> None:
        version = self._context.topic_id(tp.topic)
        self._skipped.report(topic_path(tp.topic), f"partition {tp.partition} {problem}", version=version)

    async def _elect(self, tps: Sequence[TopicPartition], to: PartitionTransition, batch: Batch) -> Failures:
        """Runs the selectors and writes their choices, and repeats that for partitions with a version conflict.

        A partition that gets no leader is reread and retried if its state has changed: before Kafka 2.7, a leader
        expands the ISR itself and may die before it notifies the controller. Kafka rereads all states before an
        election (doElectLeaderForPartitions).
        """
        assert to.election is not None
        is_preferred = to.election is ElectionReason.PREFERRED
        recipients: dict[TopicPartition, tuple[int, ...]] = {}
        unelected: Failures = {}
        declined: States = {}
        initial: States = {}
        replaced: States = {}
        rewrite = self._states.rewrite(tps)
        while states := await rewrite.states():
            initial = initial or states
            replaced |= states
            unclean, unreadable = await self._unclean(states, to)
            cluster = await self._batch_cluster(states, to.election)
            ends = await self._read_log_ends(states, to.election, unclean)
            elected: States = {}
            unwritten: States = {tp: states[tp] for tp in unreadable}
            counts = self._context.leader_counts()
            async for chunk in Chunks(states.items()):
                elections = self._elections.elect(
                    self._context, dict(chunk), to.election, unclean, counts, ends, cluster
                )
                kept: dict[TopicPartition, Elected] = {}
                for tp, election in elections:
                    unelected.pop(tp, None)
                    if election is None:
                        declined[tp] = states[tp]
                        unelected[tp] = FailureReason.NO_LEADER
                        unwritten[tp] = states[tp]
                    elif is_preferred and self._needs_no_write(tp, election.state, states[tp], initial[tp]):
                        kept[tp] = election
                        unelected[tp] = FailureReason.NOT_NEEDED
                        unwritten[tp] = states[tp]
                    elif tp not in unreadable:
                        elected[tp] = election.state
                        recipients[tp] = election.recipients
                if is_preferred:
                    self._record_preferred(elections if self._elections.defines_preferred_leader else kept.items())
            cluster.close()
            unelected |= dict.fromkeys(unreadable, FailureReason.NO_CONFIG)
            await rewrite.write(elected)
            await rewrite.read_again(unwritten)
        changed = rewrite.changed
        async for written in Chunks(changed.written.items()):
            self._on_elected(dict(written), to.election.value)
            for tp, state in written:
                batch.leader_and_isr(recipients[tp], tp, state, is_new=False)
                if state.leader not in replaced[tp].isr:
                    self._on_unclean_election()
        failures = unelected | changed.failed
        if to.election is ElectionReason.OFFLINE:
            # Only the last attempt counts: the selector may have declined a stale state and accepted the reread one.
            async for chunk in Chunks(declined.items()):
                final = {tp: state for tp, state in chunk if failures.get(tp) is FailureReason.NO_LEADER}
                self._elections.record_leaderless(self._context, final)
        return failures

    async def _unclean(
        self, states: States, to: PartitionTransition
    ) -> tuple[frozenset[TopicPartition], list[TopicPartition]]:
        """Returns the partitions that allow an unclean election, and those whose topic config is unreadable.

        As in Kafka, the config is read only for partitions without a live in-sync replica.
        """
        if to.election is not ElectionReason.OFFLINE:
            return frozenset(), []
        online = self._context.online
        dead = [
            tp
            async for chunk in Chunks(states.items())
            for tp, state in chunk
            if not any(online(tp, replica) for replica in state.isr)
        ]
        if to.unclean or not dead:
            return frozenset(dead), []
        allowed = await self._configs.unclean(tp.topic for tp in dead)
        return frozenset(tp for tp in dead if allowed.get(tp.topic)), [tp for tp in dead if tp.topic not in allowed]

    async def _read_log_ends(
        self, states: States, reason: ElectionReason, unclean: frozenset[TopicPartition]
    ) -> LogEnds:
        """Requests the log ends that the selector needs. For most selectors, returns at once and sends nothing."""
        context = self._context
        if not self._elections.needs_log_ends(context, reason):
            return {}
        replicas: dict[Broker, list[TopicPartition]] = {}
        async for chunk in Chunks(states.items()):
            for tp, broker in self._elections.replicas_to_read(context, chunk, reason, unclean):
                replicas.setdefault(context.brokers[broker], []).append(tp)
        if not replicas:
            return {}
        self._record(SelectorWaiting(epoch=context.epoch, brokers=sorted(broker.id for broker in replicas)))
        ends = await self._log_ends.read(replicas, states)
        self._record(SelectorWaited(epoch=context.epoch))
        return ends

    def _on_elected(self, states: States, reason: str) -> None:
        self._context.set_partition_state(states, PartitionState.ONLINE)
        if self._context.any_reassigning:
            self._elected |= {tp: None for tp in states if self._context.is_reassigning(tp)}
        if states:
            self._record(LeaderElected.of_states(states, epoch=self._context.epoch, reason=reason))

    def _needs_no_write(
        self, tp: TopicPartition, chosen: LeaderAndIsr, current: LeaderAndIsr, initial: LeaderAndIsr
    ) -> bool:
        """Whether a preferred choice changes nothing. `initial` is the state before any reread."""
        if (current.leader, current.leader_epoch) != (initial.leader, initial.leader_epoch):
            return False  # the brokers may not know the current state
        first_replica_leads = self._context.assignments[tp].replicas[:1] == (current.leader,)
        if first_replica_leads and not self._elections.defines_preferred_leader:
            return False  # as in Kafka, the event skips such a partition, and the state machine does not
        return chosen.leader == current.leader and sorted(chosen.isr) == sorted(current.isr)
