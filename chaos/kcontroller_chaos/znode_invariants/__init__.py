"""Invariants for any system's znodes and writes, as in a campaign's `[[invariants]]`, for use in tests and plugins.

Each function returns a tuple of invariants, so results can be added: `one_owner("/my/leader") +
value_never_decreases("/my/epoch")`. A `path` is a znode or a pattern: `*` matches within one name, and a final `**`
matches everything below. The functions raise UsageError for an invalid path or duration.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.znode_invariants.client_writes import MAX_GAP_S, NoLostWrites, OneWriter
from kcontroller_chaos.znode_invariants.deadlines import FailoverWithin, StepsDownWithin
from kcontroller_chaos.znode_invariants.fencing import OnlyOwnerWrites
from kcontroller_chaos.znode_invariants.invariant import ZnodeInvariant
from kcontroller_chaos.znode_invariants.ownership import OneClaimant, OneOwner, OwnedAfterHealing
from kcontroller_chaos.znode_invariants.persistence import EphemeralBackWithin, ExistsAfterHealing, ValueNeverDecreases
from pytest_kcontroller.errors import UsageError

__all__ = [
    "EXAMPLES",
    "KINDS",
    "ZnodeInvariant",
    "ephemeral_back_within",
    "exists_after_healing",
    "failover_within",
    "no_lost_writes",
    "one_owner",
    "one_writer",
    "only_owner_writes",
    "owned_after_healing",
    "steps_down_within",
    "value_never_decreases",
]

KINDS: Mapping[str, tuple[type[ZnodeInvariant], ...]] = {
    "one_owner": (OneOwner, OneClaimant),
    "only_owner_writes": (OnlyOwnerWrites,),
    "value_never_decreases": (ValueNeverDecreases,),
    "ephemeral_back_within": (EphemeralBackWithin,),
    "owned_after_healing": (OwnedAfterHealing,),
    "exists_after_healing": (ExistsAfterHealing,),
    "no_lost_writes": (NoLostWrites,),
    "one_writer": (OneWriter,),
    "failover_within": (FailoverWithin,),
    "steps_down_within": (StepsDownWithin,),
}
"""Maps a campaign's `kind` to its invariant classes, which all take the same parameters."""

EXAMPLES: Mapping[str, str] = {
    kind: f'[[invariants]]\nkind = "{kind}"\n{keys}'.rstrip() + "\n"
    for kind, keys in {
        "one_owner": 'path = "/my/leader"',
        "only_owner_writes": 'path = "/my/leader"\nwritten_path = "/my/data/**"',
        "value_never_decreases": 'path = "/my/epoch"',
        "ephemeral_back_within": 'path = "/my/members/*"\nwithin_s = 5',
        "owned_after_healing": 'path = "/my/leader"',
        "exists_after_healing": 'path = "/my/members/*"\ncount = 3',
        "no_lost_writes": "",
        "one_writer": "",
        "failover_within": 'path = "/my/leader"\nwithin_s = 15',
        "steps_down_within": 'path = "/my/leader"\nwithin_s = 10',
    }.items()
}
"""Maps each `kind` to an example entry for a campaign file."""

_SECONDS = {"ms": 0.001, "s": 1.0, "min": 60.0}


def one_owner(path: str) -> tuple[ZnodeInvariant, ...]:
    """At most one session owns the znode in ZooKeeper's log, and at most one node claims it in the program's output.

    Claims without `at_ns` overlap only if they do so however late the lines were read. Pausing the process, or
    repeating the claim with the same epoch, changes nothing. Output above about 10,000 objects per second can be read
    late, but keeps its timing. If reading all output takes over 30 s, the verdict is `environment`.

    - A claim lasts until the process exits. If it exits within 2 s of a request to stop, or of releasing the znode
      itself, the claim ends with that event.
    - A later owner must not claim a lower epoch, unless ZooKeeper was wiped in between. ZooKeeper's log orders the
      owners, so an old leader may print its epoch late. For a path without owners, a falling epoch is only noted.
    - The verdict is "unknown" if some nodes print claims, and another owns the znode but never prints one.
    """
    return _create("one_owner", path=path)


def only_owner_writes(path: str, written_path: str) -> tuple[ZnodeInvariant, ...]:
    """Only the session that owns `path` writes the znodes that match `written_path`.

    Set-up writes before the first owner are ignored. The verdict reports the first write made under another owner, or
    else the first made without an owner.

    - Another session of the owner's process may write too. A session of a later process may not.
    - If both paths are patterns, a znode belongs to the lock whose wildcards stand for the same text: with `/owners/*`
      and `/data/*/**`, the owner of `/owners/a` writes `/data/a/x`.
    - If no names correspond, a writer that owns none of the locks is a violation, and one that owns only some of them
      makes the verdict "unknown".
    """
    return _create("only_owner_writes", path=path, written_path=written_path)


def value_never_decreases(path: str, *, field: str = "") -> tuple[ZnodeInvariant, ...]:
    """The integer in the znode never decreases. If the data is a JSON object, `field` names the integer.

    The data is decimal text, or a signed big-endian integer of 4 bytes (Curator's `SharedCount`,
    `DistributedAtomicInteger`) or 8 bytes (`DistributedAtomicLong`). Ambiguous data such as `1000` is text, unless the
    znode held a binary number before. Values are also compared across a `zookeeper_wipe`. Empty data is ignored.
    Other data that follows an integer makes the verdict "unknown".
    """
    return _create("value_never_decreases", path=path, field=field)


def ephemeral_back_within(path: str, within: str | float) -> tuple[ZnodeInvariant, ...]:
    """A new session recreates an ephemeral znode after its session ends. `within` is "5s", "500ms" or seconds.

    The time counts from the end of the session. It excludes the time in which the node or ZooKeeper is down, or a fault
    stops the node or cuts one of its links. Faults on other nodes exclude nothing.

    - A slow link of the node extends the limit by 20 round trips, and an unavailable ZooKeeper follower by one session
      timeout.
    - A znode with a new name from the same node replaces one old znode, because names often contain a session id.
    """
    return _create("ephemeral_back_within", path=path, within_s=_seconds(within))


def owned_after_healing(path: str) -> tuple[ZnodeInvariant, ...]:
    """Some session owns the znode at the end of the run. If its process has exited, the verdict is "unknown"."""
    return _create("owned_after_healing", path=path)


def exists_after_healing(path: str, *, count: int = 1) -> tuple[ZnodeInvariant, ...]:
    """At the end of the run, at least `count` znodes match `path`.

    The verdict is "unknown" if that number needs an ephemeral znode whose process has exited.
    """
    return _create("exists_after_healing", path=path, count=count)


def no_lost_writes() -> tuple[ZnodeInvariant, ...]:
    """Every write that a workload saw acknowledged is in its final read.

    Writes that ended with `fail` or `info` may be missing. Final reads with the same `node`, or without one, add up.

    - The verdict is "unknown" without a successful final read, or if values are read as another JSON type than they
      were written. A workload without a final read holds only if the other final reads have all its writes.
    - A node whose final read failed is named and not checked, if another final read succeeded.
    - Values must be unique, because a second write of a value hides the loss of the first. A run with a repeated value
      never holds.
    """
    return _create("no_lost_writes")


def one_writer(*, max_gap: str | float = MAX_GAP_S) -> tuple[ZnodeInvariant, ...]:
    """At most one node accepts writes at a time. A node accepts them throughout if it acknowledges two in `max_gap`.

    It is a violation if a whole write to node A lies between two writes to node B, and all three are acknowledged. B
    may have stepped down in between, so there is no violation if:

    - B rejected a write between its two, or a write to B timed out then;
    - B's two writes span more than `max_gap`; or
    - ZooKeeper's log shows that a znode passed from B to A and back in that time.

    An overlap shorter than one round of writes can go unnoticed. Writes to only one node exercise nothing.
    """
    return _create("one_writer", max_gap_s=_seconds(max_gap, "max_gap"))


def failover_within(path: str, within: str | float) -> tuple[ZnodeInvariant, ...]:
    """Another node leads in time after the owner of the znode is stopped or loses it. `within` is "5s" or seconds.

    `within` must cover the session timeout. A node leads when it owns the znode and, if the program prints claims,
    claims it.

    - The time counts from a fault or test action that stops the leader: a pause, kill, stop, restart, session expiry or
      cut from ZooKeeper. Otherwise, as under latency, it counts from the loss of the znode.
    - A fault that is healed in time is no violation if the same node goes on leading.
    - The time restarts after a stretch in which no other node could lead: ZooKeeper was down, or each other node was
      down, stopped by a fault or had a cut link. Slow links extend the limit, as for `ephemeral_back_within`.
    - An owner that loses the znode again before it claims it does not end the failover.
    - A failover that the end of the run interrupts before the limit is not counted.
    """
    return _create("failover_within", path=path, within_s=_seconds(within))


def steps_down_within(path: str, within: str | float) -> tuple[ZnodeInvariant, ...]:
    """A leader that loses ZooKeeper or the znode stops claiming it, and stops acknowledging writes, in time.

    A leader loses ZooKeeper when its link is cut or ZooKeeper is down. It has not stepped down while its claim lasts,
    or while it acknowledges writes that began after the limit.

    - The loss ends when ZooKeeper is reachable again. If the znode was lost too, it ends when the node owns the znode
      again.
    - Time in which the node is paused does not count. With `processes = "main"`, the other processes run, so that time
      counts for writes.
    - A fault on one server of an ensemble is not a loss of ZooKeeper.
    - If `path` matches several locks, a node may acknowledge writes while it owns any of them, because a write does not
      name its lock.
    - A rejected write shows that the leader stepped down only if it was sent within the limit of the loss, or of the
      last acknowledgement.
    - The verdict is "unknown" if some nodes print claims, and a leader that never prints one is sent no write.
    """
    return _create("steps_down_within", path=path, within_s=_seconds(within))


def _create(kind: str, **parameters: Any) -> tuple[ZnodeInvariant, ...]:
    invariants = tuple(one(**parameters) for one in KINDS[kind])
    if (error := invariants[0].parameter_error()) is not None:
        raise UsageError(error[1], where=f"`{kind}({error[0]}=...)`", hint=error[2])
    return invariants


def _seconds(value: str | float, name: str = "within") -> float:
    if isinstance(value, int | float) and value > 0:
        return float(value)
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?) ?(ms|s|min)", str(value))
    if match is None or float(match[1]) <= 0:
        raise UsageError(
            f"{value!r} is not a duration", where=f"`{name}`", hint='write "5s", "500ms" or a number of seconds'
        )
    return float(match[1]) * _SECONDS[match[2]]
