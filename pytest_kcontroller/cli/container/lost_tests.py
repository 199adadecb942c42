"""Finds the paths in pytest's settings that are not copied. In the container, this plugin stops a run that needs one."""

from __future__ import annotations

import configparser
import glob
import json
import os
import shlex
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from pytest_kcontroller.cli.container.project import Project


def lost_patterns(project: Project, copy: Path) -> Iterator[str]:
    """Yields each configured pattern that matches something that is not copied, as a path from `copy`."""
    copied = {project.root, *project.paths}
    for file in project.paths:
        for pattern in _patterns_in(file):
            names = glob.glob(pattern, root_dir=file.parent, recursive=True)  # noqa: PTH207 - as pytest does
            omitted = {(file.parent / name).resolve() for name in names} - copied
            if any(path.is_file() or any(path.rglob("*.py")) or any(path.rglob("*.toml")) for path in omitted):
                yield os.path.normpath(copy / file.parent.relative_to(project.root) / pattern)


def _patterns_in(file: Path) -> Iterator[str]:
    if file.suffix not in (".toml", ".ini", ".cfg") or not file.is_file():
        return
    with suppress(ValueError, AttributeError, TypeError, configparser.Error):  # pytest reports a file that it needs
        text = file.read_text(encoding="utf-8-sig")
        if file.suffix == ".toml":
            tables = tomllib.loads(text)
        else:
            parser = configparser.RawConfigParser(inline_comment_prefixes="#")
            parser.read_string(text)
            tables = {name.removeprefix("tool:"): section for name, section in parser.items()}
        settings = tables.get("tool", tables).get("pytest", {})
        for key, split in (("testpaths", shlex.split), ("kc_campaigns", str.splitlines)):
            value = settings.get("ini_options", settings).get(key, [])
            yield from split(value) if isinstance(value, str) else map(str, value)


@pytest.hookimpl(tryfirst=True)  # before xdist starts its workers
def pytest_sessionstart(session: pytest.Session) -> None:
    config = session.config
    if config.args_source is pytest.Config.ArgsSource.ARGS or config.getoption("kc_replay", None):
        return
    patterns = list(config.getini("testpaths")) if config.invocation_params.dir == config.rootpath else []
    with suppress(ValueError):  # this package's plugin is disabled
        patterns += config.getini("kc_campaigns")
    lost = json.loads(Path(__file__).with_suffix(".json").read_bytes())
    for pattern in patterns:
        if os.path.normpath(config.rootpath / pattern) in lost:
            hint = "start the runner in a folder that contains it, without excluding it; or pass it --allow-missing"
            raise pytest.UsageError(f"the runner did not copy {pattern}, which pytest's settings name\n  -> {hint}")
