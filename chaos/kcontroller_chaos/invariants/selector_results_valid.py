"""Every result of a leader selector is valid. A plugin that raises or elects an ineligible broker fails the run.

If a selector raises or returns an invalid leader, the built-in rule decides instead. This invariant keeps the fallback
from hiding the bug. `kcontroller run-selector` shows a single result.

If you choose selectors, only their calls count as checks. If none was called, the verdict is "never exercised".
"""

from __future__ import annotations

from kcontroller_chaos.analysis.failed_calls import call_witness
from kcontroller_chaos.checking import SAFETY, Verdict, is_state, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._plugins import selector_calls
from pytest_kcontroller.model.history import PluginChosen, SelectorBadAnswer
from pytest_kcontroller.model.wording import pluralize


class SelectorResultsValid(Invariant):
    name = "selectors-answer"
    kind = SAFETY
    expected = "every leader selector result is valid: the leader is live and in the returned ISR"
    source = "this project: LeaderSelector.select; the built-in rule replaces an invalid result"

    def check(self, history: History) -> Verdict:
        invalid = history.of(SelectorBadAnswer)
        if chosen := selector_calls(history):
            checks = max(sum(chosen.values()), len(invalid))  # a selector that hangs at start-up is never called
        else:
            checks = sum(1 for write in writes(history) if is_state(write.path)) + len(invalid)
        if not invalid:
            return Verdict.of(checks, "no chosen selector was called" if chosen else "")
        first = invalid[0]
        count = pluralize(len(invalid), "invalid result")
        where = f"{first['topic']}-{first['partition']}, on {first['writer']}"
        witness = {key: first[key] for key in ("plugin", "topic", "partition", "t_us")} | {"writer": first["writer"]}
        witness |= call_witness(first, history.of(PluginChosen))
        seen = f"{first['plugin']} gave {count}, so the built-in rule decided; the first: {first['why']}"
        return Verdict.violated(checks, seen=seen, where=where, witness=witness)
