"""Copies a plugin's result into plain values, so that it cannot change after validation. Invalid parts stay as they are."""

from collections.abc import Mapping
from typing import Any

from pytest_kcontroller.model.election import LeaderChoice, make_choice


def from_numpy(value: Any) -> Any:
    """Converts numpy's scalars and arrays to Python's values and lists, without importing numpy."""
    return value.tolist() if type(value).__module__ == "numpy" and hasattr(value, "tolist") else value


def plain_choice(choice: Any) -> Any:
    if not isinstance(choice, LeaderChoice):
        return choice
    return make_choice(
        leader=from_numpy(choice.leader), isr=_plain_ids(choice.isr), recipients=_plain_ids(choice.recipients)
    )


def plain_placement(placement: Any) -> Any:
    if not isinstance(placement, Mapping):
        return placement
    return {from_numpy(number): _plain_ids(replicas) for number, replicas in placement.items()}


def _plain_ids(ids: Any) -> Any:
    ids = from_numpy(ids)
    return tuple(map(from_numpy, ids)) if isinstance(ids, (list, tuple)) else ids
