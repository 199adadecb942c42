"""Finds the plugins, invariants and limits that a user named, but that none of a command's runs used.

The rule reads only run.json and verdicts.json, so a report can apply it to all shards together.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, TypedDict

from kcontroller_chaos.checking import Outcome

Kind = Literal["selector", "assignment", "invariant", "limit"]
KEY = "may_be_unused"
_PLUGIN_LABELS = {"selector": "selector", "assignment": "assignment strategy"}
_HINTS = {
    "selector": "add a fault or an admin action that causes its elections",
    "assignment": "add a topic without `replicas`",
    "invariant": "correct it, or add a fault that exercises it",
    "limit": "add a fault that exercises it, or remove it",
}


class NamedEntry(TypedDict):
    kind: Kind
    names: list[str]
    """An `[[invariants]]` entry can have several verdicts, and one exercised is enough. The others have one name."""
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
    """Why an invariant or a limit had nothing to check, if it reports that."""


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
    if entry["kind"] in _PLUGIN_LABELS:
        of_kind = [calls for calls in verdicts["plugin_calls"] if calls["kind"] == entry["kind"]]
        return any(calls["calls"] for calls in of_kind if calls["name"] in names), ""
    results = [result for result in verdicts["invariants"] if result["name"] in names]
    if any(result["verdict"] != Outcome.NEVER_EXERCISED for result in results):
        return True, ""
    seen = {result["name"]: result["seen"] for result in results}.get(names[0], "")
    return False, seen.removeprefix("nothing to check").removeprefix(": ")


@dataclass(frozen=True, slots=True)
class Unused:
    """A plugin that no run called, or an invariant or limit that no run of its campaign exercised."""

    kind: Kind
    name: str
    files: tuple[str, ...]
    """The campaigns that it was named for."""
    why: str
    is_accepted: bool
    """Whether all of them list it in `may_be_unused`."""
    lacks_seeds: bool
    """Whether one of them ran fewer seeds than its file has."""

    @property
    def message(self) -> str:
        if self.kind in _PLUGIN_LABELS:
            problem = f"no run called the {_PLUGIN_LABELS[self.kind]} {self.name}"
        else:
            problem = f"no run of {self.files[0]} exercised the {self.kind} {self.name}"
        if self.why:
            problem += f" ({self.why})"
        if self.is_accepted:
            return f"{problem}, which `{KEY}` accepts"
        return (
            f"{problem}\n  -> {_HINTS[self.kind]}\n"
            f'  -> to accept this, write {KEY} = ["{self.name}"] under [thresholds] of the campaign file'
        )


@dataclass(slots=True)
class _Idle:
    """The runs of one campaign that did not use an entry."""

    first: Use
    ran: set[int] = field(default_factory=set)


_Identity = tuple[Kind, str, str]
"""The kind, the name, and the campaign file. A plugin has no file, because it counts over all campaigns."""


class Usage:
    """Adds up the uses in the runs of a command, of a pytest session, or of several shards."""

    def __init__(self) -> None:
        self._used: set[_Identity] = set()
        self._idle: dict[_Identity, dict[str, _Idle]] = {}

    def add(self, uses: Iterable[Use]) -> None:
        for use in uses:
            scope = "" if use["kind"] in _PLUGIN_LABELS else use["file"]
            identity = (use["kind"], use["name"], scope)
            if use["is_used"]:
                self._used.add(identity)
                self._idle.pop(identity, None)
            elif identity not in self._used:
                by_file = self._idle.setdefault(identity, {})
                by_file.setdefault(use["file"], _Idle(use)).ran.add(use["seed"])

    def unused(self) -> Iterator[Unused]:
        """Yields everything that no run used, also if that fails nothing."""
        for (kind, name, _), by_file in sorted(self._idle.items()):
            campaigns = [by_file[file] for file in sorted(by_file)]
            yield Unused(
                kind=kind,
                name=name,
                files=tuple(sorted(by_file)),
                why=campaigns[0].first["why"],
                is_accepted=all(idle.first["may_be_unused"] for idle in campaigns),
                lacks_seeds=any(len(idle.ran) < idle.first["file_seeds"] for idle in campaigns),
            )

    def failures(self, called_elsewhere: Collection[str] = ()) -> list[Unused]:
        """Returns what fails the command. `called_elsewhere` are the plugins that its other tests have called."""
        failures = []
        for unused in self.unused():
            is_called = unused.kind in _PLUGIN_LABELS and unused.name in called_elsewhere
            if not (is_called or unused.is_accepted or unused.lacks_seeds):
                failures.append(unused)
        return failures
