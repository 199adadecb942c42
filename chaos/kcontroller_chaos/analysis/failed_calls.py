"""What a plugin's author needs to know about a failed call: its traceback, its input and how to repeat it."""

import json
from collections.abc import Iterable, Mapping
from typing import Any

from kcontroller_chaos.history.read import Event
from kcontroller_chaos.history.typed import PluginChosenLine
from pytest_kcontroller import shell
from pytest_kcontroller.plugin.child_processes import shell_command
from pytest_kcontroller.utils.text import json_or_none, printable_lines

WITNESS_KEY = "failed_call"
_SETTING = "--node-requirements (pytest: --kc-node-requirements)"
_IMPORT_HINT = f"-> if the nodes run in containers, name the module's distribution or path with {_SETTING}"
_HINTS = {
    "ModuleNotFoundError": (
        f"-> install the module; for nodes in containers, also name its distribution or path with {_SETTING}"
    ),
    "ImportError": _IMPORT_HINT,
    "PackageNotFoundError": _IMPORT_HINT,
    "FileNotFoundError": (
        "-> if the nodes run in containers, let them read the project with `kc_node_requirements = .`, "
        f"or name the file with {_SETTING}"
    ),
}
"""By the type of an exception. A witness contains no hint, so a failure is the same on every backend."""


def call_witness(failure: Event, choices: Iterable[PluginChosenLine | Event]) -> dict[str, Any]:
    """Returns the part of a witness for a `bad-answer`, `breach` or `rule-failed` event, given the `plugin.chosen` events.

    It is empty if the event has no input, as before schema 9.
    """
    if not failure.get("input"):
        return {}
    call = {"traceback": failure.get("traceback", ""), "input": failure["input"]}
    if failure.get("timeout_s"):
        call["timeout_s"] = failure["timeout_s"]
    for choice in choices:
        if choice["reason"] is not None and choice["reason"] == failure.get("reason"):
            call["command"] = _run_selector_command(choice, choice["reason"], failure["input"])
            call["module"] = choice.get("module", "")
    return {WITNESS_KEY: call}


def timeout_of(witness: Any) -> float:
    """Returns the time limit in seconds that the witness's failed call exceeded, or 0."""
    timeout_s = _call_of(witness).get("timeout_s")
    return timeout_s if isinstance(timeout_s, int | float) else 0.0


def _run_selector_command(choice: PluginChosenLine | Event, reason: str, view: str) -> str:
    command = ["kcontroller", "run-selector", choice["plugin"], view, "--reason", reason]
    if choice.get("module"):
        command += ["--plugin", choice["module"]]
    table = json_or_none(choice.get("choice", ""))
    if isinstance(table, dict):
        for key, value in table.items():
            if key != "name":
                command += ["--option", f"{key}={json.dumps(value)}"]
    return shell.join(command)


def without_call(witness: Any) -> Any:
    """Returns the witness without the part that `call_lines` shows, and without a strategy's null partition."""
    if isinstance(witness, dict):
        witness = {key: value for key, value in witness.items() if (key, value) != ("partition", None)}
    if not _call_of(witness):
        return witness
    return {key: value for key, value in witness.items() if key != WITNESS_KEY}


def call_lines(witness: Any, *, local: bool = True) -> list[str]:
    """Formats the failed call of a witness, if any. With `local`, the command sets this process's import path."""
    call = _call_of(witness)
    if not call:
        return []
    lines = str(call.get("traceback", "")).splitlines()
    if hint := _hint_for(lines):
        lines.append(hint)
    if "command" in call:
        variables = shell_command([], [call["module"]]) if local and call.get("module") else ""
        lines.append(f"to repeat the call with its input: {variables}{call['command']}")
    else:
        lines.append(f"input: {call['input']}")
    return [printable_lines(line) for line in lines]


def _hint_for(traceback: list[str]) -> str:
    """Returns the hint for an exception in the traceback, or an empty string.

    It reads every line, because a message may have several, and a plugin may wrap the exception in its own.
    """
    for line in reversed(traceback):
        if hint := _HINTS.get(line.partition(":")[0]):
            return hint
    return ""


def _call_of(witness: Any) -> Mapping[str, Any]:
    """Returns the witness's failed call, or an empty mapping. A user's invariant may have a witness of any shape."""
    call = witness.get(WITNESS_KEY) if isinstance(witness, Mapping) else None
    return call if isinstance(call, Mapping) and "input" in call else {}
