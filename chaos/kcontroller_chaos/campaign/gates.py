"""Rejects faults that would give a gate another outage than its file suggests."""

from __future__ import annotations

from collections.abc import Sequence

from kcontroller_chaos.campaign.specs import FaultSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError, Row
from kcontroller_chaos.faults._counted import MAX_COUNT, is_on_produce
from kcontroller_chaos.faults.latency import LatencyClient


def check_gate_faults(faults: Sequence[FaultSpec], tables: Sequence[Row]) -> None:
    """Raises InvalidEntryError. `tables` are the faults as the file states them, without defaults."""
    for index, (spec, table) in enumerate(zip(faults, tables, strict=True)):
        _check_count(index, spec, table)
        _check_duration(index, spec)


def _check_count(index: int, spec: FaultSpec, table: Row) -> None:
    if not is_on_produce(spec.fault) or "count" in table:
        return
    for key in ("duration_s", "until"):
        if key in table:
            what = (
                f"without `count`, {spec.fault.kind} hits only one request, so it would not test the limit on outages"
            )
            hint = f"set `count = {MAX_COUNT:_}` to hit every request until the fault ends, or `count = 1` for one"
            raise InvalidEntryError("faults", index, key, what, hint)


def _check_duration(index: int, spec: FaultSpec) -> None:
    if not isinstance(spec.fault, LatencyClient) or spec.duration_s is None:
        return
    if spec.duration_s < (least_s := spec.fault.probe_s):
        what = f"observing this delay takes {least_s:g} s, so the fault and its outage would last longer than planned"
        raise InvalidEntryError("faults", index, "duration_s", what, f"use at least {least_s:g}, or lower `delay_ms`")
