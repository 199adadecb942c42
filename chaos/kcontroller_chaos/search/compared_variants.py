"""Applies a variant's settings to a spec. None of them is an input of the schedule, so a seed keeps its schedule."""

from __future__ import annotations

import json
import tomllib
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.keys import VARY
from kcontroller_chaos.campaign.toml_writer import document_lines
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.kafka_config import find_invalid

KEYS_HINT = "use selectors.REASON, assignment or config.NAME, as in selectors.offline=least-loaded"
SYSTEM_KEYS_HINT = "use env.NAME or system.KEY, as in env.SYNCHRONOUS=on"


def variant_spec(spec: RunSpec, campaign: Campaign, settings: Mapping[str, Any], where: str) -> RunSpec:
    """Returns the spec with the settings applied. Raises UsageError, located at `where`, if one is invalid."""
    if settings and campaign.program is not None:
        return _system_variant(spec, campaign, settings, where)
    config: dict[str, Any] = {}
    for key, value in settings.items():
        group, _, name = key.partition(".")
        if group == "config" and name:
            config[name] = value
        elif key != "assignment" and not (group == "selectors" and name):
            raise UsageError(f"unknown key {key!r}", where=where, hint=KEYS_HINT)
        elif not value or not isinstance(value, str | Mapping):
            hint = 'give its name, or a JSON object with "name" and its options'
            raise UsageError(f"{key} = {value!r} does not name a plugin", where=where, hint=hint)
        elif name:
            spec = replace(spec, selectors={**spec.selectors, name: value})
        else:
            spec = replace(spec, assignment=settings[key])
    if (invalid := find_invalid(config)) is not None:
        raise UsageError(invalid.what, where=where, hint=invalid.hint)
    if config:
        spec = replace(spec, campaign=_with_config(campaign, config))
    spec.check(where)
    return spec


def _system_variant(spec: RunSpec, campaign: Campaign, settings: Mapping[str, Any], where: str) -> RunSpec:
    document = tomllib.loads(campaign.text)
    system, env = document["system"], {}
    for key, value in settings.items():
        group, _, name = key.partition(".")
        if group == "env" and name:
            env[name] = value if isinstance(value, str) else json.dumps(value)
        elif group == "system" and name:
            system[name] = value
        else:
            raise UsageError(f"a campaign with [system] has no setting {key!r}", where=where, hint=SYSTEM_KEYS_HINT)
    if env and isinstance(own := system.get("env", {}), dict):
        system["env"] = own | env
    try:
        spec = replace(spec, campaign=_text(document))
    except TypeError as error:
        raise UsageError(str(error), where=where, hint="give a value that [system] accepts") from None
    try:
        spec.check()
    except UsageError as error:  # its location is a line of a text that the user never sees
        raise UsageError(error.what, where=where, hint=error.hint) from None
    return spec


def _with_config(campaign: Campaign, config: Mapping[str, Any]) -> str:
    document = tomllib.loads(campaign.text)
    cluster = document.setdefault("cluster", {})
    cluster["config"] = {**cluster.get("config", {}), **config}
    for options in document.get(VARY, {}).values():  # the variant's values apply to every seed
        for option in options.values():
            for name in config:
                option.get("cluster", {}).get("config", {}).pop(name, None)
    return _text(document)


def _text(document: Mapping[str, Any]) -> str:
    return "".join(f"{line}\n" for line in document_lines(document))
