"""Writes a shrunk run as one pytest file that needs no other file and no option.

The file holds the exact schedule. A campaign file cannot, because its seed shifts the times and picks the targets anew.
"""

import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import fields, replace
from typing import Any

from kcontroller_chaos.campaign.actions import ATTRIBUTE_OF_KEY, Action
from kcontroller_chaos.campaign.secret_entries import without_secrets
from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.evaluation.fallback import EXPLORE
from kcontroller_chaos.search.spec import RunSpec

_MINIMUMS = {"faults_applied": 0, "operations_ok": 0, "invariants_exercised": 0}
"""After a fix, the few remaining actions may find nothing to do. That must not fail the test."""
_OPTIONS = (
    "mutant",
    "plugins",
    "selectors",
    "assignment",
    "noop_fault",
    "zookeeper_image",
    "kafka_release",
    "program_directory",
    "env",
)
_ACTION_DEFAULTS = {field.name: field.default for field in fields(Action)}

_TEMPLATE = '''\
"""A regression test from pytest-kcontroller: a shrunk schedule that violated an invariant. Run it with `pytest`."""

import pytest

from kcontroller_chaos.search import RunSpec, StoredSchedule

CAMPAIGN = """\\
{campaign}"""

# The faults and admin actions, as in schedule.jsonl. Times are in microseconds.
ACTIONS = (
{actions})

RUN = RunSpec(
    campaign=CAMPAIGN,
    schedule=StoredSchedule({schedule_seed}, ACTIONS),
{options})


@pytest.mark.chaos(RUN)
def test_{name}(khistory):
    """The marker fails this test if the run violates an invariant. `khistory` has the events, for more assertions."""
'''


def file_name(stem: str) -> str:
    """Returns a name that pytest collects, such as `test_zombie_seed_7.py` for `zombie-seed-7`."""
    return f"test_{_identifier(stem)}.py"


def sources(spec: RunSpec, invariant: str) -> Iterator[str]:
    """Yields test files for a spec with a stored schedule, shortest first.

    The first has the seed's options of `[vary]` merged in, and no `[generator]`. The last has the campaign unchanged.
    """
    campaign = spec.load_campaign()
    document = campaign.variations.document(campaign.choices)
    if document.pop("generator", None) is not None:
        document["thresholds"] = document.get("thresholds", {}) | _MINIMUMS
        yield source_of(replace(spec, campaign="\n".join(document_lines(document)).strip()), invariant)
    yield source_of(spec, invariant)


def spec_in(source: str) -> RunSpec:
    """Returns the spec that a file from `sources` runs, by executing the file as pytest does."""
    names: dict[str, Any] = {}
    exec(compile(source.encode(), "<regression test>", "exec"), names)
    spec: RunSpec = names["RUN"]
    return spec


def source_of(spec: RunSpec, invariant: str) -> str:
    """Returns a test file that runs the spec, and is named after the invariant."""
    assert spec.schedule is not None
    limits = {name: value for name, value in (spec.thresholds or {}).items() if value is not None}
    limits.pop("choices_differed", None)  # its default is 0
    options = {"seed": spec.seed, "backend": spec.backend, "thresholds": limits | _MINIMUMS}
    options |= {name: value for name in _OPTIONS if (value := getattr(spec, name))}
    if spec.file == EXPLORE:  # the verdict depends on it
        options["file"] = spec.file
    if spec.controllers is not None:  # 0 overrides the campaign too
        options["controllers"] = spec.controllers
    lines = without_secrets(spec.campaign).replace("\r\n", "\n").removesuffix("\n").split("\n")
    return _TEMPLATE.format(
        campaign="".join(_escaped(line).replace('"""', r"\"\"\"") + "\n" for line in lines),
        actions="".join(f"    {_literal(_without_defaults(action))},\n" for action in spec.schedule.actions),
        schedule_seed=spec.schedule.seed,
        options="".join(f"    {name}={_literal(value)},\n" for name, value in options.items()),
        name=_identifier(invariant),
    )


def _without_defaults(action: Mapping[str, Any]) -> dict[str, Any]:
    return {
        key: value
        for key, value in action.items()
        if (ATTRIBUTE_OF_KEY.get(key, key), value) not in _ACTION_DEFAULTS.items()
    }


def _identifier(text: str) -> str:
    return re.sub(r"[^A-Za-z0-9]+", "_", text).strip("_")[:100] or "finding"


def _escaped(text: str) -> str:
    """Escapes everything but quotes for a Python string."""
    return "".join(
        character if character.isprintable() and character != "\\" else repr(character)[1:-1] for character in text
    )


def _literal(value: object) -> str:
    """Formats a JSON value as Python source."""
    if isinstance(value, str):
        return '"' + _escaped(value).replace('"', r"\"") + '"'
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{_literal(key)}: {_literal(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(_literal, value)) + "]"
    return f'float("{value}")' if isinstance(value, float) and not math.isfinite(value) else repr(value)
