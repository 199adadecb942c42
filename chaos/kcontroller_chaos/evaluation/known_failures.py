"""Matches the violations of a run against the campaign's known failures (`[[expected]]`)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.documents import KnownFailure, Verdicts
from kcontroller_chaos.evaluation.outcome import overall_verdict


def mark_known(verdicts: Verdicts, run: Mapping[str, Any], shortfall: str = "") -> None:
    """Sets `unexpected`, `expected`, `lapsed`, `did_not_come` and each violation's `known` (see docs/formats.md).

    `run` is run.json. A known failure applies if every kind of fault that it names was applied, and if it had not expired on
    the day of the run. `shortfall` explains why too few invariants were exercised; known violations do not hide that.
    """
    today = str(run.get("started"))[:10]
    applied = {fault["kind"] for fault in verdicts["faults"] if fault["applied_us"] is not None}
    matching: list[KnownFailure] = [known for known in run.get("expected", ()) if applied.issuperset(known["faults"])]
    valid = [known for known in matching if today <= known["until"]]
    violated: list[str] = []
    reasons: dict[str, str] = {}
    for entry in verdicts["invariants"]:
        if entry["verdict"] == Outcome.VIOLATED:
            violated.append(name := entry["name"])
            entry["known"] = next((_reason(known) for known in valid if known["invariant"] == name), "")
            if entry["known"]:
                reasons[name] = entry["known"]
    if shortfall and violated and all(name in reasons for name in violated):
        verdicts["parts"]["invariants"].update({"verdict": Outcome.UNKNOWN, "detail": shortfall})
    verdicts["unexpected"] = overall_verdict(verdicts, ignore=reasons)
    if verdicts["unexpected"] == Outcome.HELD:
        verdicts["expected"] = [f"{name}: {reason}" for name, reason in reasons.items()]
    else:
        verdicts["expected"] = []
    verdicts["lapsed"] = [_label(known) for known in matching if known not in valid and known["invariant"] in violated]
    verdicts["did_not_come"] = [_label(known) for known in valid if known["invariant"] not in violated]


def _reason(known: KnownFailure) -> str:
    return f"{known['reason']}, until {known['until']}"


def _label(known: KnownFailure) -> str:
    return f"{known['invariant']}: {_reason(known)}"
