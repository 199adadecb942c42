"""The public surface other than Python names, as lines of text. A pinned line has to appear again unchanged."""

from __future__ import annotations

import argparse
import importlib
import importlib.metadata
import inspect
import io
import json
from collections.abc import Iterator
from contextlib import redirect_stdout
from functools import cache
from pathlib import Path
from typing import Any
from unittest import mock

from _pytest.config import get_config
from _pytest.fixtures import getfixturemarker

from kcontroller_chaos.campaign import keys
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.key import REQUIRED
from kcontroller_chaos.catalogue.loading import MUTANTS
from kcontroller_chaos.catalogue.placement import TARGETS, TRIGGERS
from kcontroller_chaos.evaluation import outcome
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller import cli, errors, hookspecs, pytest_plugin, seams
from pytest_kcontroller.cli.environment import doctor, leftovers, probes
from pytest_kcontroller.fixtures import options
from pytest_kcontroller.fixtures.cluster import marker

ROOT = Path(__file__).parents[3]
JSON_COMMANDS = {
    "assignments": [],
    "campaign plan": [str(ROOT / "chaos/campaigns/smoke.toml"), "--seed", "1"],
    "doctor": [],
    "faults": [],
    "gc": ["--dry-run"],
    "invariants": [],
    "mutants": [],
    "plugins list": [],
    "run-selector": ["offline", str(ROOT / "docs/examples/view.json"), "--reason", "offline"],
    "selectors": [],
}
"""The commands whose `--json` output has no schema, with arguments to run them."""
SCHEMAS = {"json": "docs/cli.schema.json", "summary.json": "reports/kcontroller_reports/summary.schema.json"}


@cache
def facts() -> frozenset[str]:
    parser = cli._parser(cli._commands())
    groups = (_pytest(), _plugins(), _command(parser, "kcontroller"), _exit_codes(), _campaigns(), _json())
    return frozenset(line for group in groups for line in group)


def _pytest() -> Iterator[str]:
    for name, value in vars(pytest_plugin).items():
        if not name.startswith("_") and (fixture := getfixturemarker(value)):
            yield f"fixture {fixture.name or name} scope={fixture.scope}"
    yield from (f"marker {line.partition('(')[0]}" for line in pytest_plugin.MARKERS)
    yield from (f"marker kcontroller {name}={default}" for name, default in marker.NAMES.items())
    parser = get_config()._parser
    pytest_plugin.pytest_addoption(parser)
    yield from (f"option {name}" for option in parser.getgroup("kcontroller").options for name in option.names())
    yield from (f"ini {name}" for name in parser._inidict if name.startswith("kc_"))
    for option in options.OPTIONS:
        yield f"option {option.flag} default={option.default!r}"
        if "|" in option.metavar:
            yield from (f"option {option.flag} {choice}" for choice in option.metavar.split("|"))
    yield from (f"option --kc-require {name}" for name in options.REQUIREMENTS)


def _plugins() -> Iterator[str]:
    """What users implement is pinned exactly: an added parameter or abstract method breaks their code too."""
    for point in importlib.metadata.distribution("pytest-kcontroller").entry_points:
        yield f"entry-point {point.group} {point.name} {point.value}"
    yield f"plugin-group {hookspecs.PROJECT}"
    for name, hook in vars(hookspecs).items():
        if name.startswith("kcontroller_"):
            yield f"hook {name}({', '.join(inspect.signature(hook).parameters)})"
    for base in (Fault, Invariant):
        yield f"abstract {base.__name__} {' '.join(sorted(base.__abstractmethods__))}"
    for method in (hookspecs.LeaderSelector.select, hookspecs.AssignmentStrategy.assign):
        yield f"callback {method.__qualname__} parameters={len(inspect.signature(method).parameters)}"
    importlib.import_module("pytest_kcontroller.node.main")  # registers the seams
    for name, step in seams._originals.items():
        if step.__module__.startswith("pytest_kcontroller."):
            yield f"seam {name} parameters={len(inspect.signature(step).parameters)}"


def _command(parser: argparse.ArgumentParser, name: str) -> Iterator[str]:
    required = []
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for verb, inner in action.choices.items():
                yield from _command(inner, f"{name} {verb}")
            continue
        required += [action.option_strings[-1] if action.option_strings else "ARGUMENT"] * action.required
        for flag in action.option_strings or ["ARGUMENT"]:
            yield f"command {name} {flag}"
            yield from (f"command {name} {flag} {choice}" for choice in _choices(action))
    yield f"command {name} requires [{' '.join(required)}]"


def _choices(action: argparse.Action) -> list[str]:
    """Returns the option's fixed words. If it takes other values too, its metavar lists them as `a|b`."""
    listed = str(action.metavar).split("|")
    return list(action.choices or (listed if len(listed) > 1 and all(map(str.islower, listed)) else ()))


def _exit_codes() -> Iterator[str]:
    for verdict in ("held", "violated", "unknown", "environment"):
        yield f"exit {verdict} {outcome.exit_code(verdict)}"
    yield f"exit no-runs {outcome.worst_exit_code([])}"
    for failure in (KeyboardInterrupt(), BrokenPipeError(), ValueError()):
        yield f"exit {type(failure).__name__} {cli.exit_status_of(failure)}"
    for name, value in vars(errors).items():
        if inspect.isclass(value) and issubclass(value, BaseException):
            yield from (f"exception {name} is {base.__name__}" for base in value.__mro__[1:-2])
            if hasattr(value, "exit_status"):
                yield f"exit {name} {value.exit_status}"


def _campaigns() -> Iterator[str]:
    catalogue = load_catalogue(installed=False)
    for section in keys.sections(catalogue):
        required = [key.name for key in section.keys if key.default is REQUIRED]
        yield f"campaign {section.name} requires [{' '.join(required)}]"
        for key in section.keys:
            yield from (f"campaign {section.name}.{key.name} {one}" for one in key.type.split(" or "))
            yield from (f"campaign {section.name}.{key.name} = {choice}" for choice in key.choices)
    for kind in catalogue.kinds.values():
        yield from (f"fault {kind.name} {key.name}" for key in kind.keys)
        yield from (f"fault {kind.name} default mode {mode}" for mode in kind.modes[:1])
    yield from (f"target {name}" for name in TARGETS)
    yield from (f"trigger {name}" for name in TRIGGERS)
    yield from (f"invariant {one.name}" for one in catalogue.invariants)
    plugins = catalogue.plugins.with_builtin(MUTANTS)
    for offers in (plugins.selectors, plugins.assignments, plugins.mutants):
        yield from (f"{offers.kind} {name}" for name in offers.names)


def json_output(*arguments: str) -> Any:
    """Runs a command with `--json`. `doctor` and `gc` get fixed findings, so their keys do not depend on the host."""
    needed = sorted({need for feature in doctor.FEATURES for need in feature.needs} | {"python"})
    findings = [probes.Finding(name, "ok", f"{name} is installed") for name in needed]
    leftover = mock.Mock(kind="process", session="1-1", detail="", kept="")
    leftover.name = "1"
    with (
        mock.patch.object(probes, "run_probes", return_value=findings),
        mock.patch.object(leftovers, "survey", return_value=[mock.Mock(items=[leftover], problem="")]),
        redirect_stdout(io.StringIO()) as printed,
    ):
        status = cli.main([*arguments, "--json"])
    assert status == 0, arguments
    return json.loads(printed.getvalue())


def _json() -> Iterator[str]:
    for command, arguments in JSON_COMMANDS.items():
        yield from _keys(json_output(*command.split(), *arguments), f"json {command} ")
    for name, path in SCHEMAS.items():
        schema = json.loads((ROOT / path).read_text())
        for root in schema.get("oneOf") or [schema]:
            title = root.get("$ref", "").rpartition("/")[2]
            yield from _schema_keys(root, schema, f"{name} {title} " if title else f"{name} ")


def _keys(value: Any, path: str) -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from _keys(item, f"{path}[]")
    elif isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}.{key}"
            yield from _keys(item, f"{path}.{key}")


def _schema_keys(part: Any, schema: dict[str, Any], path: str) -> Iterator[str]:
    if not isinstance(part, dict):
        return
    inner = [*part.get("oneOf", ()), *part.get("anyOf", ()), *part.get("allOf", ()), part.get("then")]
    if "$ref" in part:
        inner.append(schema["$defs"][part["$ref"].rpartition("/")[2]])
    for one in inner:
        yield from _schema_keys(one, schema, path)
    yield from _schema_keys(part.get("items"), schema, f"{path}[]")
    yield from _schema_keys(part.get("additionalProperties"), schema, f"{path}.*")
    for key, one in part.get("properties", {}).items():
        yield f"{path}.{key}"
        yield from _schema_keys(one, schema, f"{path}.{key}")
