"""Excuses a user's invariants in a run of `builtin:explore` in which the default strategy placed a topic.

That campaign sets `assignment_fallback`, which the user cannot unset. An invariant that repeats the rule of the user's
strategy would blame the strategy for a placement that it rejected, so only *held* stands.
In any other campaign, the user chose the key.
"""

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
EXCUSED = Verdict.of(0, _CAUSE)
"""Reports recognise it in stored runs by its text."""
_KEPT = (Outcome.HELD, Outcome.NEVER_EXERCISED)


def excuse_user_invariants(
    history: History, run: Mapping[str, Any], invariants: Sequence[Invariant], entries: Sequence[InvariantEntry]
) -> tuple[list[InvariantEntry], list[str]]:
    """Returns the entries, with the excused ones as *never exercised*, and a note for each. `run` is run.json."""
    is_explore = (run.get("campaign") or {}).get("file") == EXPLORE
    if not is_explore or not any(PLACED_BY_DEFAULT in request["situations"] for request in judged_requests(history)):
        return list(entries), []

    own = {invariant.name for invariant in invariants if is_user_rule(invariant)}
    doubtful = [entry for entry in entries if entry["name"] in own and entry["verdict"] not in _KEPT]
    excused = {entry["name"]: EXCUSED.entry(entry["name"], entry["kind"], entry["expected"]) for entry in doubtful}
    return [excused.get(entry["name"], entry) for entry in entries], [_note(entry) for entry in doubtful]


def _note(entry: InvariantEntry) -> str:
    """Returns what an excused invariant saw.

    pytest warns of a note that starts with *never exercised*, and a user's `-W error` would make that a failure.
    """
    result = f"{entry['name']} was {entry['verdict']}"
    return f"{_CAUSE}, which may be why {result}, so it counts as {Outcome.NEVER_EXERCISED}; it saw: {entry['seen']}"
