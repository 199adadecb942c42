"""Builds admin actions from the keys of a campaign file."""

from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.admin import ACTIONS, AdminAction
from kcontroller_chaos.catalogue.key import ACTION_TYPES, InvalidKeyError, Key, check_values, parameters
from pytest_kcontroller.utils.suggestions import nearest


def keys_of(kind: str) -> tuple[Key, ...]:
    return parameters(ACTIONS[kind], ACTION_TYPES)


def action_of(kind: str, arguments: Mapping[str, Any]) -> AdminAction:
    """Returns the action with these parameters and defaults for the rest. Raises InvalidKeyError."""
    if kind not in ACTIONS:
        raise InvalidKeyError("workload", "action", f"{kind!r} is not known", nearest(kind, ACTIONS))
    return ACTIONS[kind](**check_values(kind, keys_of(kind), arguments))
