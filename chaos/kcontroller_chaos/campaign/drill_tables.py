"""The table `[drills]`, in which a team declares what its application promises, and the `[drill]` of one scenario."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.catalogue.key import REQUIRED, Key

BASELINE = "baseline"
SEPARATOR = "::"
"""`FILE::NAME` is the campaign of one drill."""
KAFKA_RELEASE = "4.4.0"
NOT_APPLICABLE = "not applicable"

ALLOWED = "allowed"
AFTER_CRASH = "after-crash"
NEVER = "never"

INPUT = "input"
OUTPUT = "output"

_DETAILS = re.compile(r"^skipped: (no evidence within \S+ s; )?|; these passed: .*")

DECLARATIONS = (
    Key(
        "duplicates",
        "string",
        "when the application may handle an input twice; `after-crash` also covers rebalances and failed commits",
        ALLOWED,
        choices=(ALLOWED, AFTER_CRASH, NEVER),
    ),
    Key("in_order", "boolean", "the outputs of one key must keep the order of their inputs", False),
    Key("respawn", "boolean", "it may exit after an error, because a supervisor restarts it", False),
    Key("singleton", "boolean", "only one copy may run", False),
    Key("also", "names", "further drills: those that run on request, or your own files", []),
    Key("skip", "names", "drills to leave out", []),
)
DRILL_KEYS = (
    Key(
        "name",
        "string",
        "letters, digits and hyphens; if the fault with this id is skipped, it did not apply",
        REQUIRED,
    ),
    Key("description", "string", "what happens to the application", REQUIRED),
    Key("mistake", "string", "what usually makes an application fail it", ""),
    Key("needs", "names", "`input` from a `produce` workload, or `output` to a topic", [], choices=(INPUT, OUTPUT)),
    Key("copies", "integer", "the fewest `processes` of the application", 1, minimum=1, maximum=100),
    Key(
        "duplicates",
        "string",
        "which declarations forbid duplicates in it: this one and the stricter ones",
        NEVER,
        choices=(ALLOWED, AFTER_CRASH, NEVER),
    ),
    Key("on_request", "boolean", "it runs only if `also` names it", False),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Declarations:
    duplicates: str
    in_order: bool
    respawn: bool
    singleton: bool
    also: Sequence[str]
    skip: Sequence[str]

    def forbid_duplicates_in(self, drill: Drill) -> bool:
        by_strictness = (ALLOWED, AFTER_CRASH, NEVER)
        return by_strictness.index(self.duplicates) >= by_strictness.index(drill.duplicates)


@dataclass(frozen=True, slots=True, kw_only=True)
class Drill:
    name: str
    description: str
    mistake: str = ""
    needs: Sequence[str] = ()
    copies: int = 1
    duplicates: str = NEVER
    on_request: bool = False

    def why_not_applied(self, verdicts: Mapping[str, Any]) -> str:
        """Returns why a run with this verdicts.json skipped the drill's own fault, or "" if it did not."""
        skipped = (fault for fault in verdicts.get("faults", ()) if fault["status"] == "skipped")
        why = next((str(fault["why"]) for fault in skipped if fault["id"] == self.name), "")
        return _DETAILS.sub("", why)
