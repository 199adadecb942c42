"""Keeps the secrets in a campaign's `env` tables out of its copies. A copy names the variable that supplies each."""

from __future__ import annotations

import os
import re
import tomllib
from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Any

from kcontroller_chaos.campaign.keys import VARY
from kcontroller_chaos.campaign.toml_format import document_lines
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.secret_values import is_secret

_REFERENCE = re.compile(r"<secret from \$(.+)>")


def without_secrets(text: str) -> str:
    """Returns a campaign's text for storing. It stays as it is if it has no secret."""
    return split_secrets(text)[0]


def split_secrets(text: str) -> tuple[str, dict[str, str]]:
    """Returns a campaign's text without its secrets, and the environment variables that restore them."""
    if "env" not in text:
        return text, {}
    document = tomllib.loads(text)
    secrets: dict[str, str] = {}
    for env in _env_tables(document):
        for name, value in env.items():
            env[name] = _set_aside(name, value, secrets)
    if not secrets:
        return text, {}
    heading = text.partition("\n")[0]  # it identifies a shrunk campaign
    keeps_heading = heading.startswith("#") and not any(secret in heading for secret in secrets.values())
    lines = [heading] if keeps_heading else []
    lines += document_lines(document)
    return "\n".join(lines).lstrip() + "\n", secrets


def settings_without_secrets(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the settings of a compared variant for storing."""
    shown = dict(settings)
    for key, value in settings.items():
        if key.startswith("env."):
            shown[key] = _set_aside(key.removeprefix("env."), value, {})
        elif key == "system.env" and isinstance(value, Mapping):
            shown[key] = {name: _set_aside(name, inner, {}) for name, inner in value.items()}
    return shown


def with_secrets(document: Mapping[str, Any], file: str) -> Mapping[str, Any]:
    """Takes the omitted values from the environment. Raises UsageError if it lacks one."""
    if not any(_env_tables(document)):
        return document
    restored = deepcopy(document)
    missing = []
    for env in _env_tables(restored):
        for name, value in env.items():
            if not isinstance(value, str) or not (reference := _REFERENCE.fullmatch(value)):
                continue
            env[name] = os.environ.get(reference[1], "")
            if not env[name]:
                missing.append(reference[1])
    if missing:
        names = ", ".join(dict.fromkeys(missing))
        what = f"a secret of `env` is missing: this copy of the campaign omits it, and the environment lacks {names}"
        raise UsageError(what, where=file, hint=f"export {names} as in the original campaign")
    return restored


def _set_aside(name: str, value: Any, secrets: dict[str, str]) -> Any:
    """Moves a secret to `secrets`, and returns a reference to it. Any other value is returned as it is."""
    if not isinstance(value, str) or _REFERENCE.fullmatch(value) or not is_secret(name, value):
        return value
    variable = name
    number = 1
    while secrets.setdefault(variable, value) != value:  # another table gives this name another value
        number += 1
        variable = f"{name}_{number}"
    return f"<secret from ${variable}>"


def _env_tables(document: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yields the `env` of `[system]`, the workloads and the invariants, also under `[vary]`. The document may be invalid."""
    parts = [document]
    for group in _tables_in(document.get(VARY)):
        parts += _tables_in(group)
    for part in parts:
        for table in (part.get("system"), *_tables_in(part.get("workload")), *_tables_in(part.get("invariants"))):
            if isinstance(table, dict) and isinstance(table.get("env"), dict):
                yield table["env"]


def _tables_in(value: object) -> list[dict[str, Any]]:
    items = list(value.values()) if isinstance(value, dict) else value
    return [item for item in items if isinstance(item, dict)] if isinstance(items, list) else []
