"""The inputs of the selector contract: states in which a controller calls a selector."""

import random  # noqa: TID251 - seeded below
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import permutations, product
from typing import NamedTuple

from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.selection import LogEndsNeed
from pytest_kcontroller.testing.builders import partition_view
from pytest_kcontroller.testing.names import OTHER_TOPICS, Names
from pytest_kcontroller.testing.rules import Case, compact

_STATES = _LIVE, _DEAD, _STOPPING = "live", "dead", "shutting down"
_SMALL_RACKS = ((), ("a", "b", "a"), ("c", "d", "e"))
_MAX_REPEATS = 30
_LEADER_COUNTS: Sequence[Sequence[int | None]] = (
    (None, 0, 1, 1, 500),
    (None, None, None, *range(12)),
    (None, 95, 120, 300, 300, 301, 500),
)
"""How many partitions a broker leads in a lopsided, a small and a large cluster. None: the broker has no entry."""
_EMPTY_LOG = (-1, 0)
_SMALL_LOG_ENDS = (
    (_EMPTY_LOG, _EMPTY_LOG, _EMPTY_LOG),
    ((0, 5), (0, 7), (0, 9)),
    ((0, 9), (1, 5), _EMPTY_LOG),
    (None, (0, 5), (0, 5)),
    ((0, 5), (0, 5), (0, 5)),
)
"""The (last epoch, end offset) of the first, second and third live replica. None: the broker did not respond."""


def small_cases(reasons: Sequence[ElectionReason], names: Names) -> Iterator[Case]:
    """Yields every combination of broker states, ISR and leader for 1 to 3 replicas, in a few rack layouts.

    The user's names replace the last layout. They are distributed anew in each state, and the few states of one or two
    replicas are repeated, so that every name gets every role.
    """
    rng = random.Random(0)
    others = names.other_ids(3)
    repeats = min(max(6, len(names.brokers.all), len(names.racks.all)), _MAX_REPEATS)
    for size in (1, 2, 3):
        for layout, reason in product(_SMALL_RACKS[:-1] if names else _SMALL_RACKS, reasons):
            yield from (_small_case(state, list(range(size)), layout) for state in _states(size, reason))
        for reason in reasons if names else ():
            for state in [*_states(size, reason)] * (repeats if size < 3 else 1):
                ids = names.pick_ids(rng, size, others)
                with_racks = rng.random() < (0.9 if names.racks else 0.5)
                racks = [names.racks.pick(rng, "ab", 0.65) for _ in ids if with_racks]
                yield _small_case(state, ids, racks) | compact(topic=names.pick_topic(rng))


class _State(NamedTuple):
    """A partition whose brokers are identified by their position among the replicas."""

    reason: ElectionReason
    brokers: Sequence[str]
    isr: list[int]
    leader: int
    kept: int
    unclean: bool


def _states(size: int, reason: ElectionReason) -> Iterator[_State]:
    replicas = list(range(size))
    isrs = [list(isr) for count in replicas for isr in permutations(replicas, count + 1)]
    splits = range(1, size + 1) if reason is ElectionReason.REASSIGNED else (size,)
    uncleans = (False, True) if reason is ElectionReason.OFFLINE else (False,)
    for states, isr, kept, unclean in product(product(_STATES, repeat=size), isrs, splits, uncleans):
        for leader in _leaders(reason, replicas[:kept], isr, dict(enumerate(states))):
            yield _State(reason, states, isr, leader, kept, unclean)


def _small_case(state: _State, ids: list[int], racks: Sequence[str]) -> Case:
    leader = NO_LEADER if state.leader == NO_LEADER else ids[state.leader]
    states = dict(zip(ids, state.brokers, strict=True))
    isr = [ids[position] for position in state.isr]
    extra = compact(
        removing=ids[state.kept :], racks=dict(zip(ids, racks, strict=False)), unclean_allowed=state.unclean
    )
    return _case(state.reason, ids, isr, leader, states) | extra


def random_case(rng: random.Random, reasons: Sequence[ElectionReason], names: Names, need: LogEndsNeed) -> Case:
    """Returns an election in a cluster of up to 12 brokers, in which every field of the view varies."""
    reason = rng.choice(reasons)
    cluster = names.pick_cluster(rng)
    states = {broker: rng.choice((_LIVE, *_STATES)) for broker in cluster}
    replicas = cluster[: rng.randint(1, min(len(cluster), 7))]
    moving = rng.randrange(2) or reason is ElectionReason.REASSIGNED
    target = replicas[: len(replicas) - rng.randrange(len(replicas))] if moving else replicas
    adding = rng.sample(target, rng.randint(0, min(len(target), len(replicas) - 1))) if moving else []
    # A cancelled or replaced reassignment drops replicas before the controller moves leadership and shrinks the ISR.
    dropping = reason in (ElectionReason.OFFLINE, ElectionReason.REASSIGNED) and rng.randrange(3) == 2
    dropped = cluster[len(replicas) :][:2] if dropping else []
    isr = _some(rng, replicas + dropped)
    if reason is ElectionReason.CONTROLLED_SHUTDOWN:
        states[rng.choice(isr)] = _STOPPING
    leader = rng.choice(_leaders(reason, target if reason is ElectionReason.REASSIGNED else replicas, isr, states))
    count = rng.choice((1, 2, 2, 3, 4, 12))
    partition = rng.randrange(count)
    epoch = rng.choice((0, 1, 5000))
    loads = rng.choice([*_LEADER_COUNTS, *names.loads_at_limits(500)])
    leaders = {broker: led for broker in (NO_LEADER, *cluster) if (led := rng.choice(loads)) is not None}
    if leader != NO_LEADER:
        leaders[leader] = leaders.get(leader) or 1
    case = _case(reason, replicas, isr, leader, states) | compact(
        adding=[replica for replica in target if replica in adding],
        removing=replicas[len(target) :],
        previous_leader=rng.choice((None, *isr, *cluster)) if leader == NO_LEADER else None,
        other_brokers=cluster[len(replicas) :],
        racks=names.pick_racks(rng, cluster),
        leaders=leaders,
        unclean_allowed=reason is ElectionReason.OFFLINE and bool(rng.randrange(2)),
        topic=names.pick_topic(rng, OTHER_TOPICS),
        partition=partition or None,
        existing={n: _some(rng, cluster[:7]) if rng.randrange(3) else replicas for n in range(count) if n != partition},
        leader_epoch=epoch or None,
        partition_epoch=epoch + rng.randrange(2) or None,
        controller_epoch=rng.choice((None, 2, 70)),
    )
    ends = (None, _EMPTY_LOG, (0, 5), (epoch, 5), (epoch, 2**40))
    asked = [] if need is LogEndsNeed.NEVER else need.replicas(partition_view(**case))
    return case | compact(log_ends={replica: end for replica in asked if (end := rng.choice(ends))})


def _some(rng: random.Random, brokers: list[int]) -> list[int]:
    return rng.sample(brokers, rng.randint(1, len(brokers)))


def with_small_log_ends(cases: Iterator[Case], need: LogEndsNeed) -> Iterator[Case]:
    """Yields each case as it is, and then with a few sets of log ends if the controller would request them."""
    for case in cases:
        yield case
        if replicas := need.replicas(partition_view(**case)):
            for ends in _SMALL_LOG_ENDS:
                yield {**case, "log_ends": {r: end for r, end in zip(replicas, ends, strict=False) if end}}


def preference_cases(case: Case) -> list[Case]:
    """Returns the variants of a case for a selector that defines preferred leaders.

    The first replica may lead too. The leader counts include this partition, so that they add up after an election.
    """
    if case["reason"] != ElectionReason.PREFERRED:
        return [case]
    if case["leader"] != NO_LEADER:
        return [{**case, "leaders": case.get("leaders", {case["leader"]: 1})}]
    first = case["replicas"][0]
    if first in case["isr"]:
        return [case, after_election(case, first, case["isr"])]
    return [case]


def after_election(case: Case, leader: int, isr: Sequence[int]) -> Case:
    """Returns the case once the controller has written this leader and ISR."""
    counts = Counter[int](case.get("leaders", {}))
    counts -= Counter([case["leader"]])
    counts[leader] += 1
    if "out_of_sync" in case:
        lagging = Counter[int](case["out_of_sync"])
        lagging.update(replica for replica in case["replicas"] if replica not in isr)
        lagging.subtract(replica for replica in case["replicas"] if replica not in case["isr"])
        case = {**case, "out_of_sync": dict(+lagging)}
    return {
        **case,
        "leader": leader,
        "isr": list(isr),
        "leaders": dict(counts),
        "leader_epoch": case.get("leader_epoch", 0) + 1,
        "partition_epoch": case.get("partition_epoch", 0) + 1,
    }


def _leaders(reason: ElectionReason, target: list[int], isr: list[int], states: Mapping[int, str]) -> list[int]:
    """Returns the current leaders with which the controller runs an election for `reason`."""
    match reason:
        case ElectionReason.OFFLINE | ElectionReason.REASSIGNED:
            return [*(broker for broker in isr if broker not in target or states[broker] != _LIVE), NO_LEADER]
        case ElectionReason.PREFERRED:
            return [*(broker for broker in isr if broker != target[0]), NO_LEADER]
        case ElectionReason.CONTROLLED_SHUTDOWN:
            return [broker for broker in isr if states[broker] == _STOPPING]


def _case(reason: ElectionReason, replicas: list[int], isr: list[int], leader: int, states: Mapping[int, str]) -> Case:
    return compact(
        replicas=replicas,
        isr=isr,
        leader=leader,
        dead=[broker for broker in states if states[broker] == _DEAD],
        shutting_down=[broker for broker in states if states[broker] == _STOPPING],
        reason=reason.value,
    )
