"""Finds the first difference between a simulated run and its replay, and names the possible causes."""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.operations import FILE_NAME
from kcontroller_chaos.history.read import Event, History, read_history
from kcontroller_chaos.history.rundir import read_json
from pytest_kcontroller import shell
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.history import LeaderElected
from pytest_kcontroller.utils.text import printable, short_repr

_INPUTS = {
    "versions": "the version of kcontroller or Python",
    "plugins": "the list of plugins",
    "plugin_versions": "the code of a plugin",
    "backend": "the backend",
    "seed": "the seed",
    "campaign": "the campaign",
    "schedule": "the schedule",
    "mutant": "the mutant",
    "noop_fault": "the no-op fault",
    "selectors": "the choice of selectors",
    "assignment": "the assignment strategy",
}
"""The keys of run.json that determine a simulation, and their descriptions."""


def simulation_difference(original: Path, replay: Path, decision: str) -> list[str]:
    """Returns a line with the first difference between two run directories, and a line with its possible cause.

    `decision` describes the first controller or fault target that differs, if any. The result is empty if the runs are
    equal, or if one is damaged.
    """
    try:
        if _history_files(original) == _history_files(replay):
            return []
        old, new = (read_history(run / "history") for run in (original, replay))
        old_run, new_run = (read_json(run / "run.json") for run in (original, replay))  # with the schema as stored
    except UsageError, OSError:
        return []
    text = _leader_difference(old, new, old_run, new_run) or decision
    changes = _changes(old_run, new_run)
    if old.tree is None or new.tree is None:
        cause = f"the {'original' if old.tree is None else 'replay'} did not finish, so the runs may differ"
    elif changes:
        cause = _changed(changes)
    else:
        # Only here must all events be equal. Another release may record other events for the same behaviour.
        text = text or _event_difference(old, new) or _operation_difference(old, new)
        cause = _unexplained(new_run)
    return [text, cause] if text else []


def changed_inputs(original: Path, replay: Path) -> str:
    """Returns a line on the inputs in which two runs of any backend differ. Empty if none do, or if one is damaged."""
    try:
        changes = _changes(*(read_json(run / "run.json") for run in (original, replay)))
    except UsageError, OSError:
        return ""
    return _changed(changes) if changes else ""


def _changed(changes: Iterable[str]) -> str:
    return f"the runs may differ, because of a change in {', '.join(changes)}"


def _history_files(run: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in (*(run / "history").glob("*.jsonl"), *run.glob(FILE_NAME))}


def _changes(old: Mapping[str, Any], new: Mapping[str, Any]) -> list[str]:
    if old.get("schema") != new.get("schema"):
        return ["the version of kcontroller"]  # the other keys are not comparable
    changes = [text for key, text in _INPUTS.items() if _input(old, key) != _input(new, key)]
    if old.get("commit") and new.get("commit") and old["commit"] != new["commit"]:
        changes.append("the git commit")
    return changes


def _input(run: Mapping[str, Any], key: str) -> object:
    """Leaves out the campaign's `named`, which also depends on the chosen plugins."""
    value = run.get(key)
    return {**value, "named": None} if key == "campaign" and isinstance(value, dict) else value


def _leader_difference(old: History, new: History, old_run: Mapping[str, Any], new_run: Mapping[str, Any]) -> str:
    """Describes the replay's first election that has another leader than in the original."""
    originals = dict(_elections(old))
    for key, row in _elections(new):
        if (original := originals.get(key)) is not None and original["leader"] != row["leader"]:
            return (
                f"the first leader that differs: {row['topic']}-{row['partition']} at {row['t_us'] / 1e6:.3f} s has"
                f" {_leader(row, new_run)}; in the original: {_leader(original, old_run)}"
            )
    return ""


def _elections(history: History) -> Iterator[tuple[tuple[str, int, int], Event]]:
    """Yields each election with a key: topic, partition, and the number of earlier elections of that partition."""
    counts: dict[tuple[str, int], int] = {}
    for row in history.rows(LeaderElected):
        if row.keys() >= {"topic", "partition", "leader", "reason"}:
            partition = row["topic"], row["partition"]
            counts[partition] = counts.get(partition, -1) + 1
            yield (*partition, counts[partition]), row


def _leader(row: Event, run: Mapping[str, Any]) -> str:
    choice = run.get("selectors", {}).get(row["reason"])
    selector = "" if choice is None else f", selector {_name(choice)}"
    return f"leader {row['leader']} ({row['reason']} election{selector})"


def _event_difference(old: History, new: History) -> str:
    for original, event in zip(old.events, new.events, strict=False):
        if original != event:
            if _event(original) != _event(event):
                return f"the first event that differs: {_event(event)}; in the original: {_event(original)}"
            key = next(key for key in (*event, *original) if event.get(key, ...) != original.get(key, ...))
            value = short_repr(event.get(key))
            old_value = short_repr(original.get(key))
            return f"the first event that differs: {_event(event)} has {key} {value}; in the original: {old_value}"
    for longer, shorter, name in ((old, new, "original"), (new, old, "replay")):
        if extra := longer.events[len(shorter.events) :]:
            return f"the first event that differs: {_event(extra[0])}, only in the {name}"
    return ""


def _operation_difference(old: History, new: History) -> str:
    with suppress(UsageError):  # a damaged file cannot be compared
        for line, (original, step) in enumerate(zip_longest(old.operations(), new.operations()), start=1):
            if original != step:
                return f"the first client operation that differs is in line {line} of {FILE_NAME}"
    return ""


def _event(event: Event) -> str:
    return printable(f"{event['kind']} ({event['writer']}, seq {event['seq']}) at {event['t_us'] / 1e6:.6f} s")


def _unexplained(run: Mapping[str, Any]) -> str:
    """Explains a difference between runs with equal inputs. run.json misses edits that keep the version and the commit."""
    if not run["plugin_versions"]:
        return "a simulation repeats exactly: unless kcontroller's code or the run's files have changed, please report this"
    text = "a simulation repeats exactly: unless code has changed since the run, a plugin is not deterministic"
    choices = [*run["selectors"].values(), *([] if run["assignment"] == "striped" else [run["assignment"]])]
    commands = dict.fromkeys(_check_command(choice, run["plugins"]) for choice in choices)
    return f"{text}. Check with: {'; '.join(commands)}" if commands else text


def _check_command(choice: str | Mapping[str, Any], modules: Iterable[str]) -> str:
    words = ["kcontroller", "plugins", "check", _name(choice)]
    for module in modules:
        words += ["--plugin", module]
    for key, value in () if isinstance(choice, str) else choice.items():
        if key != "name":
            words += ["--option", f"{key}={json.dumps(value)}"]
    return shell.join(words)


def _name(choice: str | Mapping[str, Any]) -> str:
    return printable(choice if isinstance(choice, str) else str(choice.get("name")))
