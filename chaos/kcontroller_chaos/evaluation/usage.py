"""Finds the plugins, invariants and limits that a user named, but that none of a command's runs used.

The rule reads only run.json and verdicts.json, so a report can apply it to all shards together.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, TypedDict

from kcontroller_chaos.checking import Outcome

Kind = Literal["selector", "assignment", "invariant", "limit", "module", "threshold"]
OF_ALL_CAMPAIGNS = ("selector", "assignment", "module")
"""The kinds for which a use in any campaign of the command is enough."""
_OF_ANY_SEED = ("module", "threshold")
"""The kinds that need only a choice, which no further seed can bring."""
WHOLE_SEEDS = 20
"""This many seeds count as a whole campaign, even if its file lists more."""
KEY = "may_be_unused"
_PLUGIN_LABELS = {"selector": "selector", "assignment": "assignment strategy"}
_HINTS = {
    "selector": "add a fault or an admin action that causes its elections",
    "assignment": "add a topic without `replicas`",
    "invariant": "correct it, or add a fault that exercises it",
    "limit": "add a fault that exercises it, or remove it",
    "module": "pass --selector or --assignment, choose one under [cluster], or remove --plugin",
    "threshold": "pass --selector, choose one under [cluster], or remove the threshold",
}


class NamedEntry(TypedDict):
    kind: Kind
    names: list[str]
    """An `[[invariants]]` entry has those of its verdicts, and one exercised is enough. A module of `--plugin` has its own
    name, and then those that it offers. The others have one name.
    """
    may_be_unused: bool


class Named(TypedDict):
    """`campaign.named` of run.json."""

    seeds: int
    """The number of seeds in the campaign file."""
    entries: list[NamedEntry]


class Use(TypedDict):
    """What one run did with one named entry. It has only JSON values, so that pytest-xdist can forward it."""

    kind: Kind
    name: str
    file: str
    seed: int
    file_seeds: int
    may_be_unused: bool
    is_used: bool
    why: str
    """Why an invariant or a limit had nothing to check, if it reports that, or why the calls of a selector do not count."""


def uses_of(file: str, seed: int, named: Named | None, verdicts: Mapping[str, Any] | None) -> Iterator[Use]:
    """Takes `campaign.file`, `seed` and `campaign.named` of a run.json, and the run's verdicts.json."""
    if named is None or verdicts is None:
        return
    for entry in named["entries"]:
        is_used, why = _result(entry, verdicts)
        yield Use(
            kind=entry["kind"],
            name=entry["names"][0],
            file=file,
            seed=seed,
            file_seeds=named["seeds"],
            may_be_unused=entry["may_be_unused"],
            is_used=is_used,
            why=why,
        )


def _result(entry: NamedEntry, verdicts: Mapping[str, Any]) -> tuple[bool, str]:
    names = entry["names"]
    if entry["kind"] == "module":
        return any(calls["name"] in names[1:] for calls in verdicts["plugin_calls"]), ""
    if entry["kind"] == "threshold":
        return any(calls["kind"] == "selector" for calls in verdicts["plugin_calls"]), ""
    if entry["kind"] in _PLUGIN_LABELS:
        of_kind = [calls for calls in verdicts["plugin_calls"] if calls["kind"] == entry["kind"]]
        called = [calls for calls in of_kind if calls["name"] in names and calls["calls"]]
        if called and all(calls.get("options") and calls.get("differed") == 0 for calls in called):
            return False, f"never differed from the built-in rule, with the options {called[0]['options']}"
        return bool(called), ""
    results = [result for result in verdicts["invariants"] if result["name"] in names]
    if any(result["verdict"] != Outcome.NEVER_EXERCISED for result in results):
        return True, ""
    seen = {result["name"]: result["seen"] for result in results}.get(names[0], "")
    return False, seen.removeprefix("nothing to check").removeprefix(": ")


@dataclass(frozen=True, slots=True)
class Unused:
    """A plugin that had no effect in any run, or a check that no run of its campaign exercised."""

    kind: Kind
    name: str
    files: tuple[str, ...]
    """The campaigns that it was named for."""
    why: str
    is_accepted: bool
    """Whether all of them list it in `may_be_unused`."""
    lacks_seeds: bool
    """Whether one of them ran too few seeds to count as whole."""

    @property
    def message(self) -> str:
        if self.is_accepted:
            return f"{self._problem}, which `{KEY}` accepts"
        hint = _HINTS[self.kind]
        if self.kind == "selector" and self.why:
            hint = "check their values and types, and that the campaign causes elections in which they matter"
        return (
            f"{self._problem}\n  -> {hint}\n"
            f'  -> to accept this, write {KEY} = ["{self.name}"] under [thresholds] of the campaign file'
        )

    @property
    def _problem(self) -> str:
        if self.kind == "module":
            return f"no run chose a selector or strategy of --plugin {self.name}"
        if self.kind == "threshold":
            return f"`{self.name}` has no effect, because no run of {self.files[0]} chose a selector"
        if self.kind == "selector" and self.why:
            return f"the selector {self.name} {self.why}"
        if self.kind in _PLUGIN_LABELS:
            return f"no run called the {_PLUGIN_LABELS[self.kind]} {self.name}"
        problem = f"no run of {self.files[0]} exercised the {self.kind} {self.name}"
        return f"{problem} ({self.why})" if self.why else problem


@dataclass(slots=True)
class _Idle:
    """The runs of one campaign that did not use an entry."""

    first: Use
    ran: set[int] = field(default_factory=set)
    why: str = ""

    def add(self, use: Use) -> None:
        self.ran.add(use["seed"])
        self.why = self.why or use["why"]

    @property
    def lacks_seeds(self) -> bool:
        return self.first["kind"] not in _OF_ANY_SEED and len(self.ran) < min(self.first["file_seeds"], WHOLE_SEEDS)


_Identity = tuple[Kind, str, str]
"""The kind, the name, and the campaign file. A plugin has no file, because it counts over all campaigns."""


class Usage:
    """Adds up the uses in the runs of a command, of a pytest session, or of several shards."""

    def __init__(self) -> None:
        self._used: set[_Identity] = set()
        self._idle: dict[_Identity, dict[str, _Idle]] = {}

    def add(self, uses: Iterable[Use]) -> None:
        for use in uses:
            scope = "" if use["kind"] in OF_ALL_CAMPAIGNS else use["file"]
            identity = (use["kind"], use["name"], scope)
            if use["is_used"]:
                self._used.add(identity)
                self._idle.pop(identity, None)
            elif identity not in self._used:
                by_file = self._idle.setdefault(identity, {})
                by_file.setdefault(use["file"], _Idle(use)).add(use)

    def unused(self) -> Iterator[Unused]:
        """Yields everything that no run used, also if that fails nothing."""
        for (kind, name, _), by_file in sorted(self._idle.items()):
            campaigns = [by_file[file] for file in sorted(by_file)]
            yield Unused(
                kind=kind,
                name=name,
                files=tuple(sorted(by_file)),
                why=next((idle.why for idle in campaigns if idle.why), ""),
                is_accepted=all(idle.first["may_be_unused"] for idle in campaigns),
                lacks_seeds=any(idle.lacks_seeds for idle in campaigns),
            )

    def failures(self, called_elsewhere: Collection[str] = ()) -> list[Unused]:
        """Returns what fails the command. `called_elsewhere` are the plugins that its other tests have called."""
        failures = []
        for unused in self.unused():
            is_called = unused.kind in _PLUGIN_LABELS and not unused.why and unused.name in called_elsewhere
            if not (is_called or unused.is_accepted or unused.lacks_seeds):
                failures.append(unused)
        return failures
