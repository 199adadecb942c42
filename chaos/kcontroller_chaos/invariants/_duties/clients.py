"""The duties that the operations of clients reveal."""

from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.facts.partitions import PartitionPeriod
from kcontroller_chaos.analysis.faults import applied_faults
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.effects import CLIENT, DATA, LinkCut, LinkReset
from kcontroller_chaos.history.operations import FAIL, OK, PRODUCE, Operation
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._duties.facts import Due, Facts
from pytest_kcontroller.broker.isr import MAX_BACKOFF_US
from pytest_kcontroller.model import kafka_config as settings
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.history import FaultNotHealed
from pytest_kcontroller.wire.errors import ErrorCode

TOO_LARGE = ("MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE")
"""The errors with which a healthy leader rejects a record because of the topic's config."""


def client_operations(facts: Facts) -> Iterator[Due]:
    """A produce or fetch succeeds if the whole cluster has been healthy, and its partition fully in sync, for a while.

    One quick failure is allowed, because it may be how the client learns of an earlier loss of records, or of a new
    leader. A second is allowed if it is how the client learns that its connection to that leader is closed. Each
    node that restarted, or whose clients were reset, can leave one more closed connection, which the client notices
    only when it next uses it.
    """
    closes = [_closes_us(facts, node) for node in facts.health.processes]
    network_errors: dict[tuple[str, int], list[int]] = {}
    for start_us, step, previous in facts.operations:
        end_us = step["t_us"]
        again = previous is not None and _fails_again(step, previous)
        client = step["workload"], step["process"]
        if step.get("error") == ErrorCode.NETWORK_EXCEPTION.name:
            network_errors.setdefault(client, []).append(end_us)
            again = again and not _closes_explain(network_errors[client], closes)
        elif step["type"] == OK:
            network_errors.pop(client, None)

        if step["type"] == OK or step.get("error") in TOO_LARGE:
            continue
        is_quick = end_us - start_us <= facts.health.bound_us
        if is_quick and not again:
            continue

        tp = TopicPartition(step["topic"], step["partition"])
        span = (start_us - facts.fetch_delay_us, end_us)
        for _, assignment, state in facts.covering(*span, tp):
            if state.leader in state.isr and sorted(state.isr) == sorted(assignment.replicas):
                what = f"the {step['f']} on {tp} (operation {step['id']}, {step.get('error')})"
                if not any(facts.leftovers.may_block(node, tp, end_us) for node in state.isr):
                    yield Due(what, tp, span, facts.calm, wait_us=None)


def _fails_again(step: Operation, previous: Operation) -> bool:
    if previous["type"] == OK or previous.get("error") in TOO_LARGE:
        return False
    return step.get("error") != ErrorCode.NETWORK_EXCEPTION.name or previous.get("error") == step.get("error")


def _closes_us(facts: Facts, node: int) -> list[int]:
    """Returns the times at which the node's clients lost their connections: its restarts, and the resets of its link."""
    closes_us = [process.start_us for process in facts.health.processes[node][1:]]
    for fault in applied_faults(facts.history):
        if node in fault.nodes and LinkReset(link=CLIENT) in fault.effects:
            closes_us.append(fault.asked_us)
    return closes_us


def _closes_explain(errors_us: Sequence[int], closes: Sequence[Sequence[int]]) -> bool:
    """Whether a client's network errors since the last close are at most one for each node that closed its connections.

    `errors_us` are the times of those since its last success. `closes` has each node's `_closes_us`.
    """
    last_closes_us = []
    for node_closes_us in closes:
        earlier_us = [t_us for t_us in node_closes_us if t_us <= errors_us[-1]]
        if earlier_us:
            last_closes_us.append(max(earlier_us))
    if not last_closes_us:
        return False
    since_us = max(last_closes_us)
    recent_errors_us = [t_us for t_us in errors_us if t_us >= since_us]
    return len(recent_errors_us) <= len(last_closes_us)


def isr_shrinks(facts: Facts) -> Iterator[Due]:
    """A follower that is cut off from its leader leaves the ISR, once the leader has a record that the follower lacks.

    A produce reaches the leader within the bound if the leader acknowledged the client's previous one.
    """
    health = facts.health
    history = facts.history
    lag_us = settings.REPLICA_LAG_TIME_MAX_MS.of(health.config) * 1000
    for follower, (cut_us, healed_us) in _data_cuts(history):
        for period, _, state in facts.lasting:
            if not period.start_us < cut_us < period.end_us:
                continue
            if follower not in state.isr or state.leader in (follower, NO_LEADER):
                continue
            sent_us = _first_produce_us(facts, period, state.leader, cut_us)
            if sent_us is None:
                continue

            lagging_us = max(cut_us + lag_us, sent_us + health.bound_us)
            checked_us = lagging_us + lag_us // 2  # a leader checks its followers twice per lag time
            end_us = checked_us + MAX_BACKOFF_US + health.bound_us
            if end_us < min(period.end_us, healed_us):
                what = f"the removal of replica {follower}, which cannot fetch, from the ISR of {period.tp}"
                needs = health.serving(state.leader).blocked(facts.faults(state.leader))
                yield Due(what, period.tp, (cut_us, end_us), needs, wait_us=None)


def _first_produce_us(facts: Facts, period: PartitionPeriod, leader: int, after_us: int) -> int | None:
    """Returns the start of the first produce after `after_us` that is known to have reached the partition's leader."""
    for start_us, step, previous in facts.operations:
        if step["f"] != PRODUCE or step["type"] == FAIL or start_us <= after_us:
            continue
        if (step["topic"], step["partition"]) != (period.tp.topic, period.tp.partition):
            continue
        if not previous or previous["type"] != OK:
            continue
        if previous.get("node") == leader and previous["t_us"] > period.start_us:
            return start_us
    return None


def _data_cuts(history: History) -> Iterator[tuple[int, Span]]:
    """Yields each node whose replication links were all cut in both directions, and when.

    A cut whose healing failed is left out, because it may have ended at any time.
    """
    not_healed = {event["fault"] for event in history.of(FaultNotHealed)}
    for fault in applied_faults(history):
        has_unknown_end = fault.end_us == FOREVER and fault.fault in not_healed
        if fault.evidence is not None and not has_unknown_end and LinkCut(link=DATA) in fault.effects:
            for node in fault.nodes:
                yield node, (fault.applied_us, fault.to_us)
