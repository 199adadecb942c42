"""The campaigns and documented examples of each release exit with the status that they had on that release."""

from __future__ import annotations

import ast
import json
import re
import shlex
import tomllib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller import cli
from tests.tools.programs import run_kcontroller, run_pytest
from tests.tools.stored_releases import recording
from tests.tools.stored_releases.recording import Step

pytestmark = pytest.mark.simulated

FAST = {"chaos/campaigns/smoke.toml", "chaos/campaigns/mutants/KAFKA-3143.toml", "docs/ci.md"}
FAST_RELEASES = {"0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"}
MOVED_PAGES = {
    "docs/plugins.md",
    "docs/1-manual/5-plugins.md",
    "docs/2-other-uses/comparing.md",
    "docs/2-other-uses/hunting.md",
    "docs/3-reference/plugin-checks.md",
}
"""Costly examples that an earlier release had on a page with another name."""
EXPECTING = "campaign run expected.toml --mutant"


def essence(step: Step, files: dict[str, str | None]) -> str:
    """Equal for steps that differ only in file names, in comments of a campaign, or in options that keep the status."""
    words = shlex.split(re.sub(r" --(out|jobs|max-seconds) \w+| -[qv]\b", "", step.command))
    inputs = [text for path, text in files.items() if not path.endswith(".toml") or words[0] == "pytest"]
    uses_code = words[0] == "pytest" or "--plugin" in words
    parsed = [
        repr(tomllib.loads(files[word])) if word.endswith(".toml") and files.get(word) else word for word in words
    ]
    return repr((sorted(parsed), step.status, files if "stored/" in step.command else uses_code and inputs))


def statements(step: Step, files: dict[str, str | None]) -> set[str]:
    """The top-level statements, if the step runs the only Python file as a whole and passes. Otherwise empty."""
    match [path for path in files if path.endswith(".py")]:
        case [path] if (step.command, step.status) == (f"pytest {path} --kc-backend=sim", 0):
            return set(map(ast.dump, ast.parse(files[path] or "").body))
    return set()


def tier(version: str, name: str, is_oldest: bool) -> list[pytest.MarkDecorator]:
    """Each CI run has the oldest form of an example, which is the likeliest to break, and what the last release added."""
    if name in FAST and version in FAST_RELEASES:
        return []
    if is_oldest or version == recording.versions()[-1]:
        return [pytest.mark.slow]
    return [pytest.mark.exhaustive]


def examples() -> Iterator[Any]:
    """A step that several examples share runs only in the first, unless a later step needs its run or its tests.

    A mutant's campaign runs only with its `[[expected]]` entries, because that run shows the violation too. A
    test file does not run if earlier ones had all of its statements.
    """
    seen = set()
    names = set(MOVED_PAGES)
    for version in recording.versions():
        for name, steps in recording.load(version).examples.items():
            files, unwritten, new = {}, {}, []
            for index, step in enumerate(steps):
                files, unwritten = files | step.files, unwritten | step.files
                later = " ".join(one.command for one in steps[index:])
                is_read = re.search("campaign run|replay|shrink", step.command) and re.search("runs/|pack runs", later)
                if step.status == 1 and EXPECTING in steps[-1].command and steps[-1].status == 0:
                    continue
                keys = statements(step, files) or {essence(step, files)}
                adds_tests = "plugins new" in step.command and "pytest" in later
                if not keys <= seen or is_read or adds_tests:
                    seen |= keys
                    new.append(replace(step, files=unwritten))
                    unwritten = {}
            if new:
                yield pytest.param(new, id=f"{version}-{name}", marks=tier(version, name, name not in names))
                names.add(name)


@pytest.mark.parametrize("steps", list(examples()))
def test_an_example_keeps_its_exit_status(steps: list[Step], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for step in steps:
        recording.write_files(tmp_path, step.files)
        program, *arguments = recording.words_of(step.command, tmp_path)
        if program == "kcontroller" and "--plugin" not in arguments:
            assert cli.main(arguments) == step.status, step.command
            if EXPECTING in step.command:
                verdicts = {json.loads(file.read_text())["overall"] for file in tmp_path.rglob("verdicts.json")}
                assert verdicts == {"violated"}, step.command
            continue
        # A separate process, because the releases have different modules of the same name.
        run, options = (run_pytest, recording.PYTEST_OPTIONS) if program == "pytest" else (run_kcontroller, [])
        ran = run(*options, *arguments, env=recording.environment(tmp_path))
        print(ran.stdout, ran.stderr)
        assert ran.returncode == step.status, step.command
        assert recording.passed_in(ran.stdout) >= step.passed, step.command  # a contract may gain tests


@pytest.mark.parametrize(
    "version",
    [pytest.param(one, marks=() if one in FAST_RELEASES else pytest.mark.slow) for one in recording.versions()],
)
def test_every_documented_command_is_accepted_as_written(version: str) -> None:
    """This includes the commands that are left out of the examples, or shortened there."""
    parser = cli._parser(cli._commands())
    for command in recording.load(version).documented:
        try:
            parser.parse_args(shlex.split(command)[1:])
        except SystemExit:
            pytest.fail(f"rejected: {command}")
