"""Checks `max_longest_outage_s`, and notes the outages that a run could not measure (docs/4-internals/figures.md)."""

from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Any

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.clients.records.gaps import Gap, Outage
from kcontroller_chaos.analysis.clients.records.outages import PartitionOutages
from kcontroller_chaos.analysis.clients.records.timeouts import session_timeout_s
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.analysis.ownership.znodes import has_ended
from kcontroller_chaos.analysis.tolerances import MAX_SILENCE_US, SLOW_ACK_US
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history.codes import Note, NoteCode
from pytest_kcontroller.utils.wording import abridge, pluralize

_BLIND_LIMITS = {
    "max_recovery_ms": "counts only elections, without the wait for a session to expire",
    "max_leaderless_partition_s": "takes a paused or cut off leader for live until its session expires",
}
"""The limits that can hold during a long outage, and why."""
_COARSE_US = 1_000_000
"""Longer pauses between sends get a note whatever the limit, because each fault can add one to the total."""
_RAISE_RATE = "raise the producer's `rate`"


def check_longest_outage(history: History, outages: PartitionOutages | None, limit_s: float) -> Verdict:
    """The limit is violated if producers tried in vain for longer, and holds if no gap between acknowledgements is."""
    if outages is None:
        return Verdict.unknown(
            "no producer waited for an acknowledgement: a `produce` workload needs `acks` other than 0 and a high "
            "enough `rate`, and a `command` must print an `invoke` before each `produce`"
        )
    if not outages.gaps:
        return Verdict.unknown("the producers sent only to deleted topics")

    limit_us = round(limit_s * 1e6)
    too_long = [outage for outage in outages.outages if _certain_us(history, outage, limit_us) > limit_us]
    if too_long:
        return _violation(history, outages, max(too_long, key=attrgetter("length_us")), limit_s)

    gap = max(outages.gaps, key=attrgetter("length_us"))
    if gap.length_us > limit_us:
        return Verdict.unknown(_describe_doubt(history, gap, limit_us))
    if outages.undivided:
        return Verdict.unknown(_describe_undivided(outages))
    if not has_ended(history):
        return Verdict.unknown("the run did not finish")
    if unfinished := [outage.partition for outage in outages.outages if outage.unfinished]:
        return Verdict.unknown(
            f"the producers stopped during an outage of {abridge(unfinished)}: let them run longer after the last healing"
        )
    return _check_acks_all(outages, limit_us)


def _check_acks_all(outages: PartitionOutages, limit_us: int) -> Verdict:
    """A write with acks=1 ends an outage, but does not show that the partition could serve one with acks=all."""
    for gap in sorted(outages.acks_all_gaps, key=attrgetter("length_us"), reverse=True):
        is_unfinished = any(outage.unfinished for outage in gap.outages)
        if gap.length_us > limit_us or is_unfinished:
            length = f"at least {seconds(gap.length_us)}" if is_unfinished else seconds(gap.length_us)
            hint = "use a separate topic for each value of `acks`" if gap.outages else _RAISE_RATE
            return Verdict.unknown(
                f"{gap.partition} acknowledged only writes with acks=1 for {length} "
                f"from {seconds(gap.from_us)} on, and none with acks=all: {hint}"
            )
    return Verdict.of(1)


def _certain_us(history: History, outage: Outage, limit_us: int) -> int:
    """Returns the outage's length without the host's stalls, and without the idle times in which it may have ended."""
    length_us = unstalled(history).free_us(outage.from_us, outage.to_us)
    for start, end in outage.idle:
        precedes_quick_ack = not outage.unfinished and end == outage.idle[-1][1] and outage.to_us - end <= SLOW_ACK_US
        if precedes_quick_ack or end - start > limit_us:
            length_us -= end - start
    return length_us


def _violation(history: History, outages: PartitionOutages, outage: Outage, limit_s: float) -> Verdict:
    faults = {fault.fault: fault.name for fault in outages.faults_during(outage)}
    during = f"during {', '.join(faults.values())}" if faults else "outside all faults"
    length = f"at least {seconds(outage.length_us)}" if outage.unfinished else seconds(outage.length_us)
    seen = f"{outage.partition} acknowledged no write for {length}, {during}; the limit is {limit_s:.12g} s"
    sends = analyse(history).stored_after_timeout.get(outage.partition, ())
    if stored := sum(outage.from_us <= send.t_us <= outage.to_us for send in sends):
        seen += f"; {describe_stored(stored)}"
    return Verdict.violated(
        1,
        seen=seen,
        where=f"{seconds(outage.from_us)} into the run",
        witness={
            "partition": outage.partition,
            "faults": list(faults),
            "value": outage.length_us / 1e6,
            "limit": limit_s,
            "t_us": outage.from_us,
        },
    )


def describe_stored(writes: int) -> str:
    """Says that some writes of an outage were stored without an acknowledgement."""
    sends = "its send" if writes == 1 else "their sends"
    return f"{pluralize(writes, 'write')} reached the log, but {sends} ran into the producer's timeout"


def _describe_doubt(history: History, gap: Gap, limit_us: int) -> str:
    seen = f"{gap.partition} acknowledged no write for {seconds(gap.length_us)} from {seconds(gap.from_us)} on"
    stalled_us = unstalled(history).delay_us(gap.from_us, gap.to_us)
    if stalled_us > gap.idle_us or gap.length_us - stalled_us <= limit_us:
        return f"{seen}, but the host stalled for {seconds(stalled_us)}"
    if not gap.outages and limit_us < SLOW_ACK_US:
        return f"{seen}, but a wait of up to {SLOW_ACK_US / 1e6:g} s is no outage: {_RAISE_RATE}, or the limit"
    hint = f"{_RAISE_RATE}, or the limit"
    if applications(history):
        hint = "send more often, and print `partition` with errors too"
    return f"{seen}, but had no known send for {seconds(gap.idle_us)} of that: {hint}"


def _describe_undivided(outages: PartitionOutages) -> str:
    return (
        f"the outages of single partitions of {abridge(outages.undivided)} were not measured: "
        "print `partition` with each result, or add a `produce` workload"
    )


def outage_notes(outages: PartitionOutages | None, thresholds: Mapping[str, Any]) -> Iterator[str]:
    if outages is None:
        blind = [f"{name} {why}" for name, why in _BLIND_LIMITS.items() if thresholds.get(name) is not None]
        if blind:
            yield (
                f"outages were not measured: {', and '.join(blind)}; "
                "add a `produce` workload with acknowledgements, and set max_longest_outage_s"
            )
        return

    if outages.without_producer:
        yield Note(NoteCode.PRODUCER_ADVICE, f"no producer measured the outages of {abridge(outages.without_producer)}")
    if outages.undivided and thresholds.get("max_longest_outage_s") is None:
        yield _describe_undivided(outages)
    yield from _longer_wait_notes(outages)
    if _is_too_coarse(outages, thresholds.get("max_client_unavailable_s")):
        yield Note(
            NoteCode.PRODUCER_ADVICE,
            f"a partition got no send for up to {outages.resolution_us / 1e6:.1f} s, so each outage can read that much "
            f"too long or too short: {_RAISE_RATE}",
        )


def default_timeout_notes(history: History, defaults: Mapping[str, Any]) -> Iterator[str]:
    """For a violated limit on outages. `defaults` are those of run.json, which have a request timeout only in a gate."""
    session_s = session_timeout_s(history)
    if defaults.get("request_timeout_s") and session_s == defaults.get("session_timeout_ms", 0) / 1000:
        yield (
            f"outages are measured with Kafka's session timeout of {session_s:g} s; if your timeouts are shorter, "
            "set `session_timeout_ms` in [cluster], and `request_timeout_s` in the `produce` workload"
        )


def _longer_wait_notes(outages: PartitionOutages) -> Iterator[str]:
    """A partition can serve one workload and not another, for example if their `acks` differ."""
    longest_us = outages.longest.length_us if outages.longest else 0
    for workload, own in outages.by_workload.items():
        wait = max(own, key=attrgetter("length_us"), default=None)
        if wait is not None and wait.length_us - wait.longest_idle_us > longest_us + MAX_SILENCE_US:
            yield Note(
                NoteCode.PRODUCER_ADVICE,
                f"the workload {workload} waited {seconds(wait.length_us)} for {wait.partition}, which served another "
                f"workload meanwhile; the longest outage omits that wait, so give each workload its own `topic`",
            )


def _is_too_coarse(outages: PartitionOutages, total_limit_s: float | None) -> bool:
    """Whether the pauses between sends approach the limit on the total, or are most of the longest outage."""
    if total_limit_s is not None and outages.resolution_us > min(total_limit_s * 1e6 / 2, _COARSE_US):
        return True
    longest = outages.longest
    if longest is None:
        return False
    return longest.longest_idle_us > max(SLOW_ACK_US, longest.length_us / 2)
