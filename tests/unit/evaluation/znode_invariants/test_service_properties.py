"""The invariants of a user's service against brute-force references, on generated histories."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import combinations, permutations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kcontroller_chaos.analysis.clients.programs.read_anomalies import read_anomalies
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.znode_invariants import (
    ZnodeInvariant,
    ephemeral_back_within,
    exists_after_healing,
    failover_within,
    no_lost_writes,
    one_owner,
    one_writer,
    only_owner_writes,
    owned_after_healing,
    steps_down_within,
    value_never_decreases,
)
from tests.tools.histories.events import Event
from tests.tools.histories.service_events import (
    Call,
    create,
    delete,
    engine,
    expired,
    fault,
    granted,
    history,
    printed,
    put,
    read,
    write,
)

SEEDED = settings(derandomize=True, database=None, max_examples=150)
SHARDS, NODES = ("a", "1700000000"), (0, 1)
LIMIT = 2
"""A deadline is missed by what takes more seconds than this. The invariants get half a second more."""
Step = tuple[str, int, str, int]
"""An action, a node, a shard and a number. A history has one step per second."""


def steps(*actions: str, shards: tuple[str, ...] = SHARDS) -> st.SearchStrategy[list[Step]]:
    step = st.tuples(st.sampled_from(actions), st.sampled_from(NODES), st.sampled_from(shards), st.integers(1, 4))
    return st.lists(step, min_size=6, max_size=20)


@dataclass
class World:
    """Runs steps, and keeps the true state after each second. Node 0 owns every shard at first."""

    events: list[Event] = field(default_factory=list)
    owners: list[dict[str, int]] = field(default_factory=list)
    claims: list[dict[tuple[int, str], int | None]] = field(default_factory=list)
    terms: list[dict[tuple[int, str], int]] = field(default_factory=list)
    """When each node last took each shard."""
    done: list[tuple[int, Step]] = field(default_factory=list)

    @classmethod
    def of(cls, script: list[Step], *, epochs: bool = False) -> World:
        world, sessions = cls(), {node: f"0x{node + 1}" for node in NODES}
        owners, claims = dict.fromkeys(SHARDS, 0), dict[tuple[int, str], int | None]()
        terms = {(0, shard): 0 for shard in SHARDS}
        events = world.events = [granted(0.1, node, session) for node, session in sessions.items()]
        events.append(create(0.2, "0xf", "/owners", ephemeral=False))
        for at, shard in enumerate(SHARDS):
            events += [
                create(0.3 + at / 10, "0x1", f"/owners/{shard}"),
                put(0.5 + at / 10, "0x1", f"/data/{shard}", "0"),
            ]
        for t, step in enumerate([("wait", 0, "", 0), *script]):
            action, node, shard, number = step
            path, session = f"/owners/{shard}", sessions[node]
            if action == "take" and shard not in owners:
                owners[shard], terms[node, shard] = node, t
                events.append(create(t, session, path))
            elif action in ("release", "steal") and shard in owners and (action == "steal") != (owners[shard] == node):
                del owners[shard]
                events.append(delete(t, session, path))
            elif action == "expire":
                owners = {shard: owner for shard, owner in owners.items() if owner != node}
                sessions[node] = f"0x{t:x}0{node}"
                events += [expired(t, session), granted(t + 0.1, node, sessions[node])]
            elif action == "claim":
                claims[node, shard] = number if epochs else None
                events.append(printed(node, t, leads=path, epoch=claims[node, shard]))
            elif action == "follow":
                claims.pop((node, shard), None)
                events.append(printed(node, t, follows=path))
            elif action == "write":
                events.append(put(t, session, f"/data/{shard}", str(number)))
            elif action == "pause":
                events += fault(t, t + 1, "pause", node=node)
            else:
                step = ("wait", node, shard, number)
            world.done.append((t, step))
            world.owners.append(dict(owners))
            world.claims.append(dict(claims))
            world.terms.append(dict(terms))
        events.append(engine(len(world.done), "run.ended"))
        return world

    def did(self, action: str) -> list[tuple[int, int, str, int]]:
        return [(t, node, shard, number) for t, (name, node, shard, number) in self.done if name == action]

    def vacancies(self, shard: str) -> list[tuple[int, range]]:
        """Returns the last owner and the seconds of each period without an owner."""
        owners = [each.get(shard) for each in self.owners]
        return [
            (owner, range(t + 1, next((u for u in range(t + 1, len(owners)) if owners[u] is not None), len(owners))))
            for t, owner in enumerate(owners[:-1])
            if owner is not None and owners[t + 1] is None
        ]

    def could_know(self, t: int, node: int, shard: str, later_s: int = 0) -> bool:
        """Whether the node could know, this long after second `t`, that it did not own the shard in that second."""
        owned = [u for u in range(t + 1) if self.owners[u].get(shard) == node]
        if not owned or owned[-1] == t:
            return not owned
        released = self.done[owned[-1] + 1][1][0] == "release"
        return t + later_s - (owned[-1] + 1) > (2 if released else 6)

    def claims_without_owning(self) -> bool:
        return any(
            self.could_know(t, node, shard)
            for t, node, shard, _ in self.did("claim")
            if self.claims[t - 1].get((node, shard), "none") != self.claims[t][node, shard]
        )

    def violates(self, invariant: ZnodeInvariant) -> bool:
        return verdict(invariant, build_history(self.events)) == "violated"


def verdict(invariant: ZnodeInvariant, run: History) -> str:
    return str(invariant.check(run).verdict)


def longest_run(flags: Iterable[bool]) -> int:
    return max(map(len, "".join("x" if flag else " " for flag in flags).split()), default=0)


@pytest.mark.slow
@SEEDED
@given(steps("take", "take", "release", "steal", "expire", "write"))
def test_znodes(script: list[Step]) -> None:
    world = World.of(script)
    writes = world.did("write")
    assert world.violates(one_owner("/owners/*")[0]) == bool(world.did("steal"))
    assert world.violates(*only_owner_writes("/owners/*", "/data/*")) == any(
        world.owners[t].get(shard) != node for t, node, shard, _ in writes
    )
    assert world.violates(*value_never_decreases("/data/*")) == any(
        a[2] == b[2] and a[3] > b[3] for a, b in combinations(writes, 2)
    )
    settled = world.owners[-3:]  # a shorter vacancy may be a hand-over
    assert world.violates(*owned_after_healing("/owners/*")) == any(
        all(shard not in owners for owners in settled) for shard in SHARDS
    )
    assert world.violates(*exists_after_healing("/owners/*")) == (not world.owners[-1])


@pytest.mark.slow
@SEEDED
@given(steps("claim", "follow", "follow", "take", "expire"))
def test_claims_without_epochs(script: list[Step]) -> None:
    world = World.of(script)
    both = any((0, shard) in claims and (1, shard) in claims for claims in world.claims for shard in SHARDS)
    assert world.violates(one_owner("/owners/*")[1]) == (both or world.claims_without_owning())


@pytest.mark.slow
@SEEDED
@given(steps("claim", "claim", "follow", "take", "take", "release", "expire", shards=("a",)))
def test_claims_with_epochs(script: list[Step]) -> None:
    world = World.of(script, epochs=True)
    claims = world.did("claim")
    shared = any(a[1] != b[1] and a[3] == b[3] for a, b in combinations(claims, 2))
    terms = [(world.terms[t].get((node, shard)), epoch) for t, node, shard, epoch in claims]
    highest = {term: max(epoch for other, epoch in terms if other == term) for term, _ in terms if term is not None}
    fell = any(highest[a] > highest[b] for a, b in combinations(sorted(highest), 2))
    overlaps = [t for t, current in enumerate(world.claims) if len(current) == len(NODES)]
    stale = any(world.could_know(t, node, "a", 1) for t in overlaps for node in NODES)
    assert world.violates(one_owner("/owners/a")[1]) == (shared or fell or stale or world.claims_without_owning())


@pytest.mark.slow
@SEEDED
@given(steps("take", "expire", "pause", "wait", shards=("a",)))
def test_return_of_an_ephemeral_znode(script: list[Step]) -> None:
    world = World.of(script)
    paused, vacancies = {(t, node) for t, node, _, _ in world.did("pause")}, world.vacancies("a")
    assert world.violates(*ephemeral_back_within("/owners/a", LIMIT + 0.5)) == any(
        sum((t, owner) not in paused for t in seconds) > LIMIT for owner, seconds in vacancies
    )


@pytest.mark.slow
@SEEDED
@given(steps("take", "release", "expire", "pause", "wait", shards=("a",)))
def test_failover(script: list[Step]) -> None:
    owners = World.of(script).owners  # a pause of the owner would start the failover earlier
    world = World.of([("wait", *s[1:]) if s[:2] == ("pause", owners[t].get("a")) else s for t, s in enumerate(script)])
    paused = {(t, node) for t, node, _, _ in world.did("pause")}
    free = [[(t, 1 - owner) not in paused for t in seconds] for owner, seconds in world.vacancies("a")]
    violated = world.violates(*failover_within("/owners/a", LIMIT + 0.5))
    late = any(sum(flags) > LIMIT for flags in free)
    if world.did("expire"):  # a pause that can have cost a session restarts the time
        assert any(longest_run(flags) > LIMIT for flags in free) <= violated <= late
    else:
        assert violated == late


@pytest.mark.slow
@SEEDED
@given(steps("take", "release", "expire", "claim", "follow", "pause", shards=("a",)))
def test_stepping_down(script: list[Step]) -> None:
    world = World.of(script)
    paused, late = {(t, node) for t, node, _, _ in world.did("pause")}, False
    for node in NODES:
        running = 0
        for t, owners in enumerate(world.owners):
            lost = (node, "a") in world.terms[t] and owners.get("a") != node
            running = running + ((t, node) not in paused) if lost else 0
            late |= running > LIMIT and (node, "a") in world.claims[t]
    assert world.violates(*steps_down_within("/owners/a", LIMIT + 0.5)) == late


def invariants_of(shard: str) -> tuple[ZnodeInvariant, ...]:
    path, data = f"/owners/{shard}", f"/data/{shard}"
    timed = (kind(path, LIMIT + 0.5)[0] for kind in (ephemeral_back_within, failover_within, steps_down_within))
    return (
        *one_owner(path),
        *only_owner_writes(path, data),
        *value_never_decreases(data),
        *owned_after_healing(path),
        *timed,
    )


@pytest.mark.slow
@SEEDED
@given(steps("take", "take", "release", "steal", "expire", "write", "claim", "follow", "pause"), st.booleans())
def test_a_pattern_has_the_worst_verdict_of_its_matches(script: list[Step], epochs: bool) -> None:
    run = build_history(World.of(script, epochs=epochs).events)
    for pattern, *matches in zip(*map(invariants_of, ("*", *SHARDS)), strict=True):
        worst = min(
            (verdict(one, run) for one in matches), key=["violated", "unknown", "held", "never exercised"].index
        )
        assert verdict(pattern, run) == worst, pattern.name


WRITES = st.lists(
    st.tuples(
        st.integers(0, 14), st.integers(0, 2), st.sampled_from(NODES), st.sampled_from(["ok", "ok", "fail", "info"])
    ),
    min_size=1,
    max_size=8,
)
VALUES = st.lists(st.integers(0, 8), max_size=10)


def as_calls(writes: list[tuple[int, int, int, str]]) -> list[Call]:
    """Write number N has the value N. No two steps have the same time."""
    return [
        write(t + n / 100, node, outcome, took_s=took + 0.005, value=n)
        for n, (t, took, node, outcome) in enumerate(writes)
    ]


@pytest.mark.slow
@SEEDED
@given(WRITES, st.lists(st.tuples(st.integers(0, 17), VALUES), max_size=3), VALUES)
def test_reads(writes: list[tuple[int, int, int, str]], reads: list[tuple[int, list[int]]], final: list[int]) -> None:
    calls = as_calls(writes)
    run = history([*calls, *(read(values, t_s=t + 0.5, final=False) for t, values in reads), read(final)])
    outcomes = {n: call[2] for n, call in enumerate(calls)}
    lost = {n for n, outcome in outcomes.items() if outcome == "ok" and n not in final}
    assert (verdict(*no_lost_writes(), run) == "violated") == bool(lost)

    def stored(n: int, t: int) -> bool:
        return (outcomes[n] == "ok" and calls[n][1] < t + 0.5) or any(u < t and n in values for u, values in reads)

    lists, kept = (
        [final, *(values for _, values in reads)],
        [n for n in outcomes if outcomes[n] != "fail"],
    )
    assert {name: anomaly.count or 0 for name, anomaly in read_anomalies(run).items()} == {
        "values_duplicated": len({n for values in lists for n in values if values.count(n) > 1}),
        "values_never_written": len({n for values in lists for n in values if n not in outcomes}),
        "failed_writes_stored": len({n for values in lists for n in values if outcomes.get(n) == "fail"}),
        "stale_reads": sum(any(stored(n, t) and n not in values for n in kept) for t, values in reads),
    }


@pytest.mark.slow
@SEEDED
@given(WRITES)
def test_two_writers(writes: list[tuple[int, int, int, str]]) -> None:
    calls = as_calls(writes)

    def rejected(node: int, from_s: float, to_s: float) -> bool:
        own = [
            (start if outcome == "fail" else end, end)
            for start, end, outcome, f in calls
            if outcome != "ok" and f["node"] == node
        ]
        return any(start < to_s and from_s < end for start, end in own)

    interleaved = any(
        a[3]["node"] == c[3]["node"] != b[3]["node"]
        and a[1] < b[0]
        and b[1] < c[0]
        and not rejected(a[3]["node"], a[0], c[1])
        for a, b, c in permutations([call for call in calls if call[2] == "ok"], 3)
        if c[1] - a[0] <= 8.5
    )
    assert (verdict(*one_writer(max_gap=8.5), history(calls)) == "violated") == interleaved
