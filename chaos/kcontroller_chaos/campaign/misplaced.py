"""Finds where a key belongs that a campaign file has in the wrong table, or under its Java name."""

from collections.abc import Iterator

from kcontroller_chaos.admin import ACTIONS
from kcontroller_chaos.campaign import keys
from kcontroller_chaos.catalogue import Catalogue, actions, invariants
from kcontroller_chaos.catalogue.key import Key, parameters
from kcontroller_chaos.catalogue.placement import FAULT_KEYS
from kcontroller_chaos.znode_invariants import KINDS
from pytest_kcontroller.model.kafka_names import KAFKA_NAMES
from pytest_kcontroller.model.topic_config import TOPIC_KEYS
from pytest_kcontroller.utils.wording import abridge

_PRODUCER_KEYS = {
    "request.timeout.ms": "request_timeout_s",
    "delivery.timeout.ms": "timeout_s",
    "enable.idempotence": "idempotent",
}


def with_place(hint: str, name: str, catalogue: Catalogue, *, value: object = None, in_config: bool = False) -> str:
    """Returns the `hint` for an unknown key, preceded by the place where that key belongs, if it has one."""
    dotted = name.replace("_", ".")
    while isinstance(value, dict) and value:  # TOML reads a name with dots and without quotes as nested tables
        inner, value = next(iter(value.items()))
        dotted += f".{inner}"
    if dotted in _PRODUCER_KEYS:
        place = f"a producer's {dotted} is `{_PRODUCER_KEYS[dotted]}` in a [[workload]] of kind produce"
        if hint == f"did you mean `{_PRODUCER_KEYS[dotted]}`?":
            return place
    elif owners := [owner for owner, declared in _owners(catalogue) if any(key.name == name for key in declared)]:
        place = f"`{name}` belongs to {abridge(owners, ' or ')}"
    elif in_config or dotted not in (*TOPIC_KEYS, *KAFKA_NAMES):
        return hint
    elif dotted == "zookeeper.session.timeout.ms":
        place = f"{dotted} is `session_timeout_ms` in [cluster]"
    else:
        place = f'"{dotted}" belongs to the `config` of {"[[topics]]" if dotted in TOPIC_KEYS else "[cluster]"}'
    return f"{place}; otherwise, {hint}"


def _owners(catalogue: Catalogue) -> Iterator[tuple[str, tuple[Key, ...]]]:
    """Yields the name and the keys of each table, and of each kind of entry that adds keys to its table."""
    common = {"workload": (), "faults": FAULT_KEYS, "invariants": ()}
    yield from ((section.header, common.get(section.name, section.keys)) for section in keys.sections(catalogue))
    yield from ((f"a [[workload]] of kind {name}", kind.keys) for name, kind in catalogue.workloads.items())
    yield "a [[workload]] of kind admin", keys.WORKLOAD_KEYS
    yield from ((f"the admin action {name}", actions.keys_of(name)) for name in ACTIONS)
    yield from ((f"the invariant {name}", invariants.keys_of(name)) for name in KINDS)
    for name, kind in catalogue.kinds.items():
        by_mode = {cls.mode: parameters(cls) for cls in kind.classes}
        shared = set.intersection(*({key.name for key in declared} for declared in by_mode.values()))
        yield f"the fault {name}", tuple(key for key in kind.keys if key.name in shared)
        for mode, declared in by_mode.items():
            yield f"the fault {name}:{mode}", tuple(key for key in declared if key.name not in shared)
