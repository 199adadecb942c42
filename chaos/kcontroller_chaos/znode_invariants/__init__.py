"""Invariants for any system's znodes and writes, as in a campaign's `[[invariants]]`, for use in tests and plugins.

Each function returns a tuple of invariants, so results can be added: `one_owner("/my/leader") +
value_never_decreases("/my/epoch")`. A `path` is a znode or a pattern: `*` matches within one name, and a final `**`
matches everything below. The functions raise UsageError for an invalid path or duration.
"""

import os
import re
from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.znode_invariants.after_healing import ExistsAfterHealing, OwnedAfterHealing
from kcontroller_chaos.znode_invariants.claimants import OneClaimant
from kcontroller_chaos.znode_invariants.client_writes import MAX_GAP_S, NoLostWrites, OneWriter
from kcontroller_chaos.znode_invariants.failover import FailoverWithin
from kcontroller_chaos.znode_invariants.fencing import OnlyOwnerWrites
from kcontroller_chaos.znode_invariants.health_check import WITHIN_S, HealthyAfterHealing
from kcontroller_chaos.znode_invariants.invariant import ZnodeInvariant
from kcontroller_chaos.znode_invariants.ownership import OneOwner
from kcontroller_chaos.znode_invariants.persistence import EphemeralBackWithin, ValueNeverDecreases
from kcontroller_chaos.znode_invariants.step_down import StepsDownWithin
from pytest_kcontroller.errors import UsageError

__all__ = [
    "EXAMPLES",
    "KINDS",
    "ZnodeInvariant",
    "ephemeral_back_within",
    "exists_after_healing",
    "failover_within",
    "healthy_after_healing",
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
    "healthy_after_healing": (HealthyAfterHealing,),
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
        "healthy_after_healing": 'command = "{python} health.py {bootstrap}"\nwithin_s = 30',
    }.items()
}
"""Maps each `kind` to an example entry for a campaign file."""

OWNERSHIP_KINDS = ("one_owner", "only_owner_writes", "owned_after_healing", "failover_within", "steps_down_within")
"""The kinds of `[[invariants]]` whose `path` is a leader znode."""
_SECONDS = {"ms": 0.001, "s": 1.0, "min": 60.0}


def one_owner(path: str) -> tuple[ZnodeInvariant, ...]:
    """At most one session owns the znode in ZooKeeper's log, and at most one node claims it in the program's output.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("one_owner", path=path)


def only_owner_writes(path: str, written_path: str) -> tuple[ZnodeInvariant, ...]:
    """Only the session that owns `path` writes the znodes that match `written_path`.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("only_owner_writes", path=path, written_path=written_path)


def value_never_decreases(path: str, *, field: str = "") -> tuple[ZnodeInvariant, ...]:
    """The integer in the znode never decreases. If the data is a JSON object, `field` names the integer.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("value_never_decreases", path=path, field=field)


def ephemeral_back_within(path: str, within: str | float) -> tuple[ZnodeInvariant, ...]:
    """A new session recreates an ephemeral znode after its session ends. `within` is "5s", "500ms" or seconds.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("ephemeral_back_within", path=path, within_s=_seconds(within))


def owned_after_healing(path: str, *, count: int = 1) -> tuple[ZnodeInvariant, ...]:
    """At the end of the run, some session owns the znode and, if the program prints claims, its node claims it.

    At least `count` matches of a pattern must have a leader. The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("owned_after_healing", path=path, count=count)


def exists_after_healing(path: str, *, count: int = 1, max_count: int = 0) -> tuple[ZnodeInvariant, ...]:
    """At the end of the run, at least `count` znodes match `path`, and at most `max_count` unless that is 0.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("exists_after_healing", path=path, count=count, max_count=max_count)


def no_lost_writes() -> tuple[ZnodeInvariant, ...]:
    """Every write that a workload saw acknowledged is in its final read.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("no_lost_writes")


def one_writer(*, max_gap: str | float = MAX_GAP_S) -> tuple[ZnodeInvariant, ...]:
    """At most one node accepts writes at a time. A node accepts them throughout if it acknowledges two in `max_gap`.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("one_writer", max_gap_s=_seconds(max_gap, "max_gap"))


def failover_within(path: str, within: str | float) -> tuple[ZnodeInvariant, ...]:
    """Another node leads in time after the owner of the znode is stopped or loses it. `within` is "5s" or seconds.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("failover_within", path=path, within_s=_seconds(within))


def steps_down_within(path: str, within: str | float) -> tuple[ZnodeInvariant, ...]:
    """A leader that loses ZooKeeper or the znode stops claiming it, and stops acknowledging writes, in time.

    The rules are in docs/2-other-uses/service-invariants.md.
    """
    return _create("steps_down_within", path=path, within_s=_seconds(within))


def healthy_after_healing(
    command: str,
    within: str | float = WITHIN_S,
    *,
    env: Mapping[str, str] | None = None,
    directory: str | os.PathLike[str] = "",
    id: str = "",
) -> tuple[ZnodeInvariant, ...]:
    """The command exits with status 0 in time. In a test, each `check()` runs it, and nothing runs it before the faults.

    The rules are in docs/3-reference/campaigns.md.
    """
    keys = {"command": command, "env": dict(env or {}), "directory": os.fspath(directory), "id": id}
    return _create("healthy_after_healing", within_s=_seconds(within), **keys)


def entry_name(invariant: Invariant) -> str:
    """Returns the name of the first invariant of the same entry. `one_owner` has two, and one exercised is enough."""
    if isinstance(invariant, OneClaimant):
        return OneOwner(**invariant.parameters).name
    return invariant.name


def _create(kind: str, **parameters: Any) -> tuple[ZnodeInvariant, ...]:
    invariants = tuple(invariant_class(**parameters) for invariant_class in KINDS[kind])
    if (error := invariants[0].parameter_error()) is not None:
        name, message, hint = error
        raise UsageError(message, where=f"`{kind}({name}=...)`", hint=hint)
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
