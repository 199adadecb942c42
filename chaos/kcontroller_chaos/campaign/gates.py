"""Rejects a gate in which a default, or a fault's own probe, would decide the outage.

The rule on modes also applies to a campaign that tests a user's Kafka client.
"""

import math
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from kcontroller_chaos import effects
from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.specs import FaultSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError, Row
from kcontroller_chaos.catalogue.kind import Kind
from kcontroller_chaos.catalogue.limits import OUTAGE_LIMITS
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._links import CutFault
from kcontroller_chaos.faults._replacing import effects_of
from kcontroller_chaos.faults.latency import LatencyClient
from kcontroller_chaos.workloads.command.workload import Command

_CONTROL = "control"
_NOTICED_MODES = ("all", "client", "data", "zookeeper")
"""The modes to suggest, best first."""
_MARGIN_S = 20
"""A suggested fault lasts this much longer than the limit."""


class _Omission(NamedTuple):
    key: str
    consequence: str
    line: str
    """An example of what to write."""


def check_gate(campaign: Campaign, document: Mapping[str, Any]) -> None:
    """Raises InvalidEntryError. `document` is the campaign as its file states it, without defaults."""
    for index, (spec, table) in enumerate(zip(campaign.faults, document.get("faults", ()), strict=True)):
        _reject("faults", index, list(_omitted_in_fault(campaign, spec, table)))
        _check_duration(index, spec)
    if "generator" in document:
        _reject("generator", 0, list(_omitted_in_generator(campaign, document["generator"])))


def check_modes_stated(campaign: Campaign, document: Mapping[str, Any]) -> None:
    """Like `check_gate`, for the modes alone, if a `command` runs on brokers. It would hold without meeting the fault."""
    if "system" in document or not any(isinstance(spec.workload, Command) for spec in campaign.client_workloads):
        return
    subject = "a campaign with a `command`"
    for index, (spec, table) in enumerate(zip(campaign.faults, document.get("faults", ()), strict=True)):
        _reject("faults", index, list(_omitted_mode(campaign, spec.fault, table)), subject)
    if "generator" in document:
        _reject("generator", 0, list(_omitted_generated_modes(campaign, document["generator"])), subject)


def _reject(section: str, index: int, omissions: list[_Omission], subject: str = "a gate") -> None:
    if omissions:
        consequences = "; ".join(omission.consequence for omission in omissions)
        what = f"{subject} must state what decides its result: {consequences}"
        lines = ", and ".join(f"`{omission.line}`" for omission in omissions)
        raise InvalidEntryError(section, index, omissions[0].key, what, f"write, for example, {lines}")


def _omitted_in_fault(campaign: Campaign, spec: FaultSpec, table: Row) -> Iterator[_Omission]:
    fault = spec.fault
    if "target" not in table and spec.target == "controller" and not fault.targets_controller_only:
        written = (partition for spec in campaign.client_workloads for partition in spec.partitions)
        consequence = f"without `target`, {fault.kind} hits the controller, which may have no replica"
        yield _Omission("target", consequence, f'target = "leader-of:{next(written, "TOPIC-0")}"')
    yield from _omitted_mode(campaign, fault, table)
    if _silences(fault) and "duration_s" not in table and "until" not in table:
        consequence = f"without `duration_s` or `until`, {fault.kind} ends once it is observed, and so does its outage"
        yield _Omission("duration_s", consequence, f"duration_s = {_suggested_s(campaign)}")


def _omitted_mode(campaign: Campaign, fault: Fault, table: Row) -> Iterator[_Omission]:
    if fault.mode == _CONTROL and "mode" not in table:
        mode = _noticed_mode(campaign.catalogue.kind(fault.kind))
        yield _Omission("mode", _describe_default_mode(fault.kind), f'mode = "{mode}"')


def _omitted_generated_modes(campaign: Campaign, table: Row) -> Iterator[_Omission]:
    catalogue = campaign.catalogue
    names = table["faults"]
    without_mode = [name for name in names if ":" not in name and catalogue.named(name).mode == _CONTROL]
    if without_mode:
        stated = [f"{name}:{_noticed_mode(catalogue.kind(name))}" if name in without_mode else name for name in names]
        listed = ", ".join(f'"{name}"' for name in stated)
        yield _Omission("faults", _describe_default_mode(without_mode[0]), f"faults = [{listed}]")


def _omitted_in_generator(campaign: Campaign, table: Row) -> Iterator[_Omission]:
    yield from _omitted_generated_modes(campaign, table)
    silencing = [name for name in table["faults"] if _silences(campaign.catalogue.named(name)())]
    if silencing and "lasting_s" not in table:
        least_s = _suggested_s(campaign)
        consequence = f"without `lasting_s`, {silencing[0]} ends within seconds, and so does its outage"
        yield _Omission("lasting_s", consequence, f"lasting_s = [{least_s}, {least_s + _MARGIN_S}]")


def _silences(fault: Fault) -> bool:
    """Whether the node runs on without responding. Healing that early hides what a failover costs the clients."""
    declared = effects_of(fault) or ()
    return isinstance(fault, CutFault) or any(
        isinstance(effect, effects.Pause | effects.LinkCut) for effect in declared
    )


def _describe_default_mode(kind: str) -> str:
    return f"without a mode, {kind} affects only the controller's requests, which clients do not notice"


def _noticed_mode(kind: Kind) -> str:
    modes = {fault_class.mode for fault_class in kind.classes}
    return next((mode for mode in _NOTICED_MODES if mode in modes), _CONTROL)


def _suggested_s(campaign: Campaign) -> int:
    limits_s: list[float] = [
        getattr(campaign.thresholds, limit.name) for limit in campaign.limits if limit.name in OUTAGE_LIMITS
    ]
    return math.ceil(min([*limits_s, campaign.duration_s])) + _MARGIN_S


def _check_duration(index: int, spec: FaultSpec) -> None:
    if not isinstance(spec.fault, LatencyClient) or spec.duration_s is None:
        return
    if spec.duration_s < (least_s := spec.fault.probe_s):
        what = f"observing this delay takes {least_s:g} s, so the fault and its outage would last longer than planned"
        raise InvalidEntryError("faults", index, "duration_s", what, f"use at least {least_s:g}, or lower `delay_ms`")
