"""Explains a drill that failed: what happened, the usual mistake, and the declaration that would accept the failure."""

from kcontroller_chaos.analysis.clients.applications.tracked import IN_ORDER, NO_DUPLICATES
from kcontroller_chaos.campaign.drill_tables import AFTER_CRASH, ALLOWED, BASELINE, NEVER, Drill
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.invariants.applications.applications_stay_up import ApplicationsStayUp
from kcontroller_chaos.search.spec import RunSummary

_LAXER = {NEVER: AFTER_CRASH, AFTER_CRASH: ALLOWED}


def advice_lines(run: RunSummary) -> list[str]:
    drill = run.spec.drill
    if drill is None or not run.exit_code:
        return []
    lines = [] if drill.name == BASELINE else [f"the drill: {drill.description}"]
    could_not_join = drill.copies > 1 and ApplicationsStayUp.name in run.violated
    if drill.mistake and (run.violated or drill.name == BASELINE) and not could_not_join:
        lines.append(f"usual cause: {drill.mistake}")
    if declaration := _accepting(run, drill):
        lines.append(f"to accept this, {declaration}")
    return lines


def _accepting(run: RunSummary, drill: Drill) -> str:
    violated = [entry for entry in run.invariants if entry["verdict"] == Outcome.VIOLATED]
    checks = {check for entry in violated for check in (entry["witness"] or {}).get("violated", [entry["name"]])}
    has_crashed = ApplicationsStayUp.name in checks
    if drill.copies > 1 and (has_crashed or not violated):
        return "declare `singleton`; if its port is taken, give it {port} instead"
    if not violated:
        return ""
    if checks <= {NO_DUPLICATES, "max_records_reprocessed"} and drill.duplicates in _LAXER:
        return f"declare `duplicates` as {_LAXER[drill.duplicates]}"
    if checks == {IN_ORDER}:
        return "do not declare `in_order`"
    if drill.name == BASELINE:
        return ""
    return "declare `respawn`" if has_crashed else f"declare `skip` for {drill.name}, but only if it is intended"
