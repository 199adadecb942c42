"""Builds znode invariants from the `[[invariants]]` entries of a campaign file, and stores them in run.json."""

from collections.abc import Iterable, Mapping
from typing import Any

from kcontroller_chaos.catalogue.key import WORKLOAD_TYPES, InvalidKeyError, Key, check_values, parameters
from kcontroller_chaos.znode_invariants import KINDS, ZnodeInvariant
from pytest_kcontroller.utils.suggestions import nearest

KIND = "kind"


def keys_of(kind: str) -> tuple[Key, ...]:
    return parameters(KINDS[kind][0], WORKLOAD_TYPES)


def invariants_of(kind: str, arguments: Mapping[str, Any]) -> tuple[ZnodeInvariant, ...]:
    """Returns the kind's invariants (one per verdict) with these parameters. Raises InvalidKeyError."""
    if kind not in KINDS:
        raise InvalidKeyError("invariants", KIND, f"{kind!r} is not known", nearest(kind, KINDS))
    check_values(kind, keys_of(kind), arguments, (KIND,))
    invariants = tuple(invariant_class(**arguments) for invariant_class in KINDS[kind])
    if (problem := invariants[0].parameter_error()) is not None:
        raise InvalidKeyError(kind, *problem)
    return invariants


def to_entries(invariants: Iterable[ZnodeInvariant]) -> list[dict[str, Any]]:
    """Returns the `kind` and parameters of each entry, for run.json."""
    kinds = {classes[0]: kind for kind, classes in KINDS.items()}
    return [
        {KIND: kinds[type(invariant)], **invariant.parameters} for invariant in invariants if type(invariant) in kinds
    ]


def from_entries(facts: Iterable[Mapping[str, Any]]) -> tuple[ZnodeInvariant, ...]:
    """Rebuilds a run's invariants from its run.json. Raises InvalidKeyError."""
    invariants: list[ZnodeInvariant] = []
    for entry in facts:
        invariants += invariants_of(str(entry[KIND]), {name: value for name, value in entry.items() if name != KIND})
    return tuple(invariants)
