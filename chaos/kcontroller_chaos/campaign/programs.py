"""Checks that a campaign with a user's program as its nodes (`[system]`) uses nothing that needs built-in nodes."""

from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.admin import ACTIONS
from kcontroller_chaos.campaign.specs import FaultSpec, GeneratorSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError
from kcontroller_chaos.campaign.targets import PROGRAM_TARGETS, is_program_target
from kcontroller_chaos.catalogue import Catalogue
from kcontroller_chaos.catalogue.placement import is_znode_trigger
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._processes import SignalFault
from pytest_kcontroller.cluster.capabilities import (
    CONTAINERS,
    ENSEMBLE_LINK_CAPABILITIES,
    PEERS,
    PROGRAM_CAPABILITIES,
    WITHOUT_KRAFT,
    Capability,
)
from pytest_kcontroller.cluster.process_choice import MAIN, NOT_IN_CONTAINERS, NOT_IN_CONTAINERS_HINT
from pytest_kcontroller.cluster.program import BUILTIN_ONLY_KEYS, PEERS_HINT, Program
from pytest_kcontroller.model.workload_target import is_workload_target

Capabilities = tuple[Capability[object], ...]

PROGRAM_TRIGGERS = ("observed", "healed")


def kinds_for(document: Mapping[str, Any], catalogue: Catalogue) -> list[str]:
    """Returns the fault kinds that this file could use. With `[system]`, it assumes that the program knows its peers."""
    if not isinstance(system := document.get("system"), Mapping):
        return [name for name, kind in catalogue.kinds.items() if not kind.classes[0].needs_program]
    hosted = (CONTAINERS,) if "image" in system else ENSEMBLE_LINK_CAPABILITIES
    has = (*PROGRAM_CAPABILITIES, *WITHOUT_KRAFT, PEERS, *hosted)
    return [name for name, kind in catalogue.kinds.items() if kind.fits(lambda needed: needed in has)]


def check_program_support(
    document: Mapping[str, Any],
    program: Program,
    faults: Sequence[FaultSpec],
    generator: GeneratorSpec | None,
    catalogue: Catalogue,
) -> None:
    """Raises InvalidEntryError for the first entry that the program does not support. `document` is the parsed TOML."""
    has = program.capabilities
    for key in BUILTIN_ONLY_KEYS:
        if key in document.get("cluster", {}):
            raise InvalidEntryError("cluster", 0, key, "this key needs built-in nodes, not [system]", "remove it")
    if document.get("topics"):
        raise InvalidEntryError("topics", 0, "name", "topics need built-in nodes, not [system]", "remove [[topics]]")
    for index, row in enumerate(document.get("workload", ())):
        if row.get("action") in ACTIONS:
            _check_action(("workload", index, "action"), row["action"], has)
            _check_trigger(("workload", index, "when"), row.get("when"))
        if (kind := catalogue.workloads.get(row["kind"])) and (missing := _missing(kind.declared.needs, has)):
            what = _unsupported(f"the workload {row['kind']}", missing)
            raise InvalidEntryError("workload", index, "kind", what, "remove it")
    for index, spec in enumerate(faults):
        table = document["faults"][index]
        _check_fault(("faults", index, "mode" if "mode" in table else "kind"), type(spec.fault), catalogue, has)
        if program.image and isinstance(spec.fault, SignalFault) and spec.fault.processes == MAIN:
            raise InvalidEntryError("faults", index, "processes", NOT_IN_CONTAINERS, NOT_IN_CONTAINERS_HINT)
        _check_target(("faults", index, "target"), spec.target, table, f"use one of {', '.join(PROGRAM_TARGETS)}")
        _check_trigger(("faults", index, "when"), spec.when)
        _check_trigger(("faults", index, "until"), spec.until)
    if generator is None:
        return
    for name in generator.faults:
        _check_fault(("generator", 0, "faults"), catalogue.named(name), catalogue, has)
    for name in generator.admin:
        _check_action(("generator", 0, "admin"), name, has)
    for target in generator.targets:
        hint = f'use targets = ["{PROGRAM_TARGETS[0]}", "{PROGRAM_TARGETS[1]}"], or one of them'
        _check_target(("generator", 0, "targets"), target, document["generator"], hint)


def _check_trigger(where: tuple[str, int, str], trigger: str | None) -> None:
    if trigger and not is_znode_trigger(trigger) and trigger.partition(":")[0] not in PROGRAM_TRIGGERS:
        hint = "use observed:FAULT or healed:FAULT, or a trigger on a znode, such as znode.created:PATH"
        raise InvalidEntryError(*where, f"the trigger {trigger!r} needs built-in nodes", hint)


def _check_action(where: tuple[str, int, str], kind: str, has: Capabilities) -> None:
    if (missing := _missing(ACTIONS[kind].needs, has)) is not None:
        raise InvalidEntryError(*where, _unsupported(f"the action {kind}", missing), "only add_node is supported")


def _check_fault(where: tuple[str, int, str], fault: type[Fault], catalogue: Catalogue, has: Capabilities) -> None:
    if (missing := _missing(fault.needs, has)) is not None:
        name = f"{fault.kind}:{fault.mode}" if fault.mode else fault.kind
        modes = [other.mode for other in catalogue.kinds[fault.kind].classes if _missing(other.needs, has) is None]
        hint = "use " + " or ".join((*(f'`mode = "{mode}"`' for mode in modes), "another kind"))
        hint = f"{PEERS_HINT}; or {hint}" if missing is PEERS else hint
        raise InvalidEntryError(*where, _unsupported(f"the fault {name}", missing), hint)


def _check_target(where: tuple[str, int, str], target: str, table: Mapping[str, Any], hint: str) -> None:
    if not is_program_target(target) and not is_workload_target(target):
        key = where[2]
        what = f"the target {target!r} needs built-in nodes" if key in table else f"the key `{key}` is missing"
        raise InvalidEntryError(*where, what, hint)


def _missing(needs: Capabilities, has: Capabilities) -> Capability[object] | None:
    return next((needed for needed in needs if needed not in has), None)


def _unsupported(subject: str, missing: Capability[object]) -> str:
    return f"{subject} needs a feature that this program lacks: {missing}"
