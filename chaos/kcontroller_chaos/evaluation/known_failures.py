"""Matches the violations of a run against the campaign's known failures (`[[expected]]`)."""

from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.analysis.breaches import describe_rule_failure
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.attribution import Attribution, attribute
from kcontroller_chaos.evaluation.documents import KnownFailure, Verdicts
from kcontroller_chaos.evaluation.outcome import overall_verdict
from kcontroller_chaos.evaluation.windows import violation_start_us
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import PluginRuleFailed
from pytest_kcontroller.utils.wording import inflect


def mark_known(
    verdicts: Verdicts,
    run: Mapping[str, Any],
    shortfall: str = "",
    history: History | None = None,
    invariants: Sequence[Invariant] = (),
) -> None:
    """Sets `unexpected`, `expected`, `lapsed`, `did_not_come` and each violation's `known`.

    See docs/4-internals/formats.md.

    `run` is run.json. A known failure applies if every kind of fault that it names was applied, and if it had not expired on
    the day of the run. `shortfall` explains why too few invariants were exercised; known violations do not hide that.
    With the `history` and the `invariants` that checked it, violations that follow from a known failure are known too.
    """
    today = str(run.get("started"))[:10]
    applied = {fault["kind"] for fault in verdicts["faults"] if fault["applied_us"] is not None}
    matching: list[KnownFailure] = [known for known in run.get("expected", ()) if applied.issuperset(known["faults"])]
    valid = [known for known in matching if today <= known["until"]]
    reasons = {known["invariant"]: _reason(known) for known in reversed(valid)}  # the first of an invariant wins

    violated = [entry for entry in verdicts["invariants"] if entry["verdict"] == Outcome.VIOLATED]
    for entry in violated:
        entry["known"] = reasons.get(entry["name"], "")
    expired = [known["invariant"] for known in matching if known not in valid]
    bugs = list(run.get("kafka_compat", ()))
    if run.get("mutant"):
        bugs.append(run["mutant"])
    would_cover: list[str] = []
    if history is not None and expired:
        for attribution in attribute(history, invariants, violated, expired, bugs).values():
            would_cover += attribution.known
    if history is not None and reasons:
        attributions = attribute(history, invariants, violated, reasons, bugs)
        _mark_consequences(verdicts, reasons, history, attributions)
        if any(attribution.possible_causes for attribution in attributions.values()):
            shortfall = shortfall or next(map(describe_rule_failure, history.of(PluginRuleFailed)), "")

    if shortfall and violated and all(entry.get("known") for entry in violated):
        verdicts["parts"]["invariants"].update({"verdict": Outcome.UNKNOWN, "detail": shortfall})
    known_names = [entry["name"] for entry in violated if entry.get("known")]
    verdicts["unexpected"] = overall_verdict(verdicts, ignore=known_names)

    occurred = sorted({name for entry in violated for name in (entry["name"], *entry.get("follows_from", ()))})
    passed = verdicts["unexpected"] == Outcome.HELD
    verdicts["expected"] = [f"{name}: {reasons[name]}" for name in occurred if passed and name in reasons]
    relevant = {*occurred, *would_cover}
    verdicts["lapsed"] = [_label(known) for known in matching if known not in valid and known["invariant"] in relevant]
    verdicts["did_not_come"] = [_label(known) for known in valid if known["invariant"] not in occurred]


def _mark_consequences(
    verdicts: Verdicts, reasons: Mapping[str, str], history: History, attributions: Mapping[str, Attribution]
) -> None:
    """Marks an invariant as known if all its violations are attributed. Otherwise its entry shows one that is not."""
    for entry in verdicts["invariants"]:
        name = entry["name"]
        attribution = attributions.get(name)
        if attribution is None:
            continue
        verdicts["notes"].extend(attribution.possible_causes)
        causes = "; ".join(f"{cause}: {reasons[cause]}" for cause in attribution.known)
        new = attribution.unexplained
        if new is None:
            if attribution.is_cause:
                entry["relation"] = "can cause" if attribution.possible_causes else "causes"
            entry["known"] = f"{entry.get('relation', 'follows from')} {causes}"
            entry["follows_from"] = attribution.known
            continue

        part = verdicts["parts"]["invariants"]
        part["detail"] = part["detail"].replace(f"{name}: {entry['seen']}", f"{name}: {new.seen}")
        entry.update({"seen": new.seen, "where": new.where, "witness": new.witness})
        entry.pop("caused_by", None)
        if new.caused_by:
            entry["caused_by"] = list(new.caused_by)
        entry["began_us"] = violation_start_us(history, entry)

        count = f"{attribution.explained:,} other {inflect(attribution.explained, 'violation')}"
        follow = "follows from" if attribution.explained == 1 else "follow from"
        verb = "can cause" if attribution.possible_causes else follow
        verdicts["notes"].append(f"{name} has {count} that {verb} the known failure {causes}")


def _reason(known: KnownFailure) -> str:
    return f"{known['reason']}, until {known['until']}"


def _label(known: KnownFailure) -> str:
    return f"{known['invariant']}: {_reason(known)}"
