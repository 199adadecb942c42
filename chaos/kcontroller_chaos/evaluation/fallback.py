"""Excuses a user's invariants in a run of `builtin:explore` in which the default strategy placed a topic.

That campaign sets `assignment_fallback`, which the user cannot unset. An invariant that repeats the rule of the user's
strategy would blame the strategy for a placement that it rejected. In any other campaign, the user chose the key.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.checking import InvariantEntry, Outcome, Verdict
from kcontroller_chaos.evaluation.attribution import is_user_rule
from kcontroller_chaos.evaluation.rejections import judged_requests
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.situations import PLACED_BY_DEFAULT

EXPLORE = "builtin:explore"
_CAUSE = "the default strategy placed an initial topic"


def excuse_user_invariants(
    history: History, run: Mapping[str, Any], invariants: Sequence[Invariant], entries: Sequence[InvariantEntry]
) -> tuple[list[InvariantEntry], list[str]]:
    """Returns the entries, with the excused ones as *never exercised*, and a note if there are any. `run` is run.json."""
    is_explore = (run.get("campaign") or {}).get("file") == EXPLORE
    if not is_explore or not any(PLACED_BY_DEFAULT in request["situations"] for request in judged_requests(history)):
        return list(entries), []

    own = {invariant.name for invariant in invariants if is_user_rule(invariant)}
    excused = {}
    for entry in entries:
        if entry["name"] in own:
            excused[entry["name"]] = Verdict.of(0, _CAUSE).entry(entry["name"], entry["kind"], entry["expected"])
    # pytest warns of a note that starts with the verdict, and a user's `-W error` would make that a failure.
    note = f"{_CAUSE}, so your invariants count as {Outcome.NEVER_EXERCISED}: {', '.join(excused)}"
    return [excused.get(entry["name"], entry) for entry in entries], [note] if excused else []
