"""Rejects faults that would give a gate another outage than its file suggests."""

from __future__ import annotations

from collections.abc import Sequence

from kcontroller_chaos.campaign.specs import FaultSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError
from kcontroller_chaos.faults.latency import LatencyClient


def check_gate_faults(faults: Sequence[FaultSpec]) -> None:
    """Raises InvalidEntryError."""
    for index, spec in enumerate(faults):
        _check_duration(index, spec)


def _check_duration(index: int, spec: FaultSpec) -> None:
    if not isinstance(spec.fault, LatencyClient) or spec.duration_s is None:
        return
    if spec.duration_s < (least_s := spec.fault.probe_s):
        what = f"observing this delay takes {least_s:g} s, so the fault and its outage would last longer than planned"
        raise InvalidEntryError("faults", index, "duration_s", what, f"use at least {least_s:g}, or lower `delay_ms`")
