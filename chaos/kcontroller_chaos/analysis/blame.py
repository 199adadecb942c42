"""Finds the choices of selectors from which a violation follows, and names one of them in the violation."""

from dataclasses import replace

from kcontroller_chaos.analysis.breaches import plugin_label
from kcontroller_chaos.analysis.choices import Choice, choices_by_partition
from kcontroller_chaos.analysis.consequences import EFFECTS
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.failed_calls import call_witness
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.subjects import subjects_of
from kcontroller_chaos.analysis.tolerances import LOG_RESOLUTION_US
from kcontroller_chaos.analysis.violations import Violation, as_violation
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import PluginChosen


def causes_of(history: History, name: str, kind: str, violation: Violation, *, by_user: bool) -> list[Choice]:
    """Returns the choices that were in effect on the violation's partition at its time, and that can cause it.

    Nothing declares what can cause the violation of a user's rule, so every choice can.
    """
    choices = choices_by_partition(history)
    if not choices or (onset := _onset(history, kind, violation)) is None:
        return []

    since_us, until_us = onset
    labels = {name, f"{name}:{violation.aspect}"}
    causes = []
    for tp in _partitions(history, violation, by_user=by_user):
        for choice in choices.get(tp, ()):
            start_us, end_us = choice.span
            # In ZooKeeper's log, the write of a choice can seem to precede the call.
            in_effect = start_us - LOG_RESOLUTION_US <= until_us and since_us < end_us
            if in_effect and (by_user or not labels.isdisjoint(EFFECTS.get(choice.rule, ()))):
                causes.append(choice)
    return causes


def with_cause(history: History, name: str, kind: str, verdict: Verdict, *, by_user: bool) -> Verdict:
    """Adds to a violation the latest choice from which it follows, preferring one whose input is recorded."""
    causes = causes_of(history, name, kind, as_violation(verdict), by_user=by_user)
    if not causes:
        return verdict

    if not by_user:
        verdict = replace(verdict, caused_by=sorted({cause.plugin for cause in causes}))
    choice = max(causes, key=_detail)
    link = "may follow" if by_user else "follows"
    seen = (
        f"{verdict.seen}; this {link} from {plugin_label(choice.plugin, choice.reason)}, "
        f"which chose {choice.result} for {choice.tp} at {choice.span[0] / 1e6:.3f} s"
    )
    if choice.breach is None:
        return replace(verdict, seen=seen)
    witness = call_witness(choice.breach, history.of(PluginChosen)) | dict(verdict.witness or {})
    return replace(verdict, seen=f"{seen}: {choice.breach['why']}", witness=witness or None)


def _detail(choice: Choice) -> tuple[bool, bool, int]:
    breach = choice.breach or {}
    return bool(breach.get("input")), bool(breach), choice.span[0]


def _onset(history: History, kind: str, violation: Violation) -> Span | None:
    """Returns when a cause must have been in effect. A safety violation without a time has no cause."""
    if span := violation.onset or violation.span:
        return span
    t_us = (violation.witness or {}).get("t_us")
    if t_us is None and (txn := facts_of(history).txns.get(_zxid(violation))):
        t_us = txn["t_us"]
    if t_us is not None:
        return t_us, t_us
    return None if kind == SAFETY else (FOREVER - 1, FOREVER)


def _partitions(history: History, violation: Violation, *, by_user: bool) -> list[TopicPartition]:
    """A violation that names no partition concerns those whose states its transaction wrote."""
    subjects = subjects_of(violation, from_text=by_user)
    named = []
    for subject in subjects:
        if subject.topic and subject.partition is not None:
            named.append(TopicPartition(subject.topic, subject.partition))
    if named:
        return named
    zxid = _zxid(violation)
    return [change.tp for change in facts_of(history).states if change.write.zxid == zxid] if zxid >= 0 else []


def _zxid(violation: Violation) -> int:
    """Returns -1 if the witness has none."""
    zxid = (violation.witness or {}).get("zxid")
    if zxid is None:
        return -1
    return int(zxid, 16) if isinstance(zxid, str) else int(zxid)
