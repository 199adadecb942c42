"""Stand-ins for the invariants that the caller of `kcontroller runner` has and its container lacks.

A stand-in applies to the same runs as its original, and stops them, because they could hold without it.
"""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NoReturn

from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant, for_run
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.precedence import is_builtin

CONDITIONS = (
    "needs_records",
    "needs_commands",
    "needs_consumers",
    "needs_expect",
    "needs_audit",
    "needs_controllers",
    "timed",
)
ATTRIBUTES = ("name", "kind", "expected", "source", "any_program", *CONDITIONS)
_FILE = Path(__file__).with_suffix(".json")  # exists only in the container
CALLERS_INVARIANTS: list[dict[str, Any]] = json.loads(_FILE.read_bytes()) if _FILE.exists() else []


class MissingInvariant(Invariant):
    plugin: str
    summary = "The runner's container lacks this invariant."

    def check(self, history: History) -> NoReturn:
        raise UsageError(
            f"the runner's container lacks the invariant {self.name} of your plugin {self.plugin}",
            hint="install the plugin in the runner's --image (without one, use --requirements), or pass --allow-missing",
        )

    evaluate = check


def stand_ins(offered: Sequence[tuple[str, Any]]) -> Iterator[tuple[str, type]]:
    """Yields the (plugin, invariant) pairs that `offered` lacks."""
    present = [getattr(offer, "name", None) for plugin, offer in offered if not is_builtin(plugin)]
    for attributes in CALLERS_INVARIANTS:
        if attributes["name"] not in present:
            yield attributes["plugin"], type("Missing", (MissingInvariant,), attributes)


def check_none_missing(invariants: Sequence[Invariant], *, program: bool) -> None:
    """Raises UsageError before a run, unless only its history can show whether a stand-in applies."""
    for invariant in for_run(invariants, program=program):
        if isinstance(invariant, MissingInvariant) and not any(getattr(invariant, name) for name in CONDITIONS):
            invariant.check(History(()))
