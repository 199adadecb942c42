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
from fnmatch import fnmatch
from pathlib import Path

import pytest

from pytest_kcontroller.cli.container.project import Project
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import decode

REMEDY = "start the runner in a folder that contains it, without excluding it"

Matches = dict[str, list[str]]
"""Maps a path to its files, relative to it. The path of a file has only "."."""


def omitted_paths(project: Project, copy: Path, *keys: str) -> dict[str, Matches]:
    """Maps each pattern in these settings to its matches that are not copied. Both are paths from `copy`."""
    copied = {project.root, *project.paths}
    omitted: dict[str, Matches] = {}
    for file in project.paths:
        folder = copy / file.parent.relative_to(project.root)
        for pattern in _patterns_in(file, keys):
            for name in glob.glob(pattern, root_dir=file.parent, recursive=True):  # noqa: PTH207 - as pytest does
                match = (file.parent / name).resolve()
                if match not in copied and "__pycache__" not in match.parts:
                    files = [str(path.relative_to(match)) for path in (match, *match.rglob("*")) if path.is_file()]
                    matches = omitted.setdefault(os.path.normpath(folder / pattern), {})
                    matches[os.path.normpath(folder / name)] = files
    return omitted


def _patterns_in(file: Path, keys: tuple[str, ...]) -> Iterator[str]:
    if file.suffix not in (".toml", ".ini", ".cfg") or not file.is_file():
        return
    # pytest reports a file that it needs
    with suppress(UsageError, ValueError, AttributeError, TypeError, configparser.Error):
        text = decode(file.read_bytes(), file)
        if file.suffix == ".toml":
            tables = tomllib.loads(text)
        else:
            parser = configparser.RawConfigParser(inline_comment_prefixes="#")
            parser.read_string(text)
            tables = {name.removeprefix("tool:"): section for name, section in parser.items()}
        settings = tables.get("tool", tables).get("pytest", {})
        for key in keys:
            split = str.splitlines if key == "kc_campaigns" else shlex.split
            value = settings.get("ini_options", settings).get(key, [])
            yield from split(value) if isinstance(value, str) else map(str, value)


@pytest.hookimpl(tryfirst=True)  # before xdist starts its workers
def pytest_sessionstart(session: pytest.Session) -> None:
    config = session.config
    if config.args_source is pytest.Config.ArgsSource.ARGS or config.getoption("kc_replay", None):
        return
    patterns = list(config.getini("testpaths")) if config.invocation_params.dir == config.rootpath else []
    campaigns = []
    with suppress(ValueError):  # this package's plugin is disabled
        campaigns = config.getini("kc_campaigns")
    lost = json.loads(Path(__file__).with_suffix(".json").read_bytes())
    for pattern in patterns + campaigns:
        for match, files in lost.get(os.path.normpath(config.rootpath / pattern), {}).items():
            if any(pattern in campaigns or would_collect(config, Path(match), name) for name in files):
                hint = f"{REMEDY}; or pass it --allow-missing"
                raise pytest.UsageError(f"the runner did not copy {pattern}, which pytest's settings name\n  -> {hint}")


def would_collect(config: pytest.Config, testpath: Path, name: str) -> bool:
    """A conftest.py counts, because it can collect any file. pytest applies --ignore only below a test path."""
    file = testpath / name
    for ignored in config.getoption("ignore") or ():
        path = Path(os.path.normpath(config.invocation_params.dir / ignored))
        if testpath in path.parents and file.is_relative_to(path):
            return False
    globs = ["conftest.py", *config.getini("python_files"), *(config.getoption("doctestglob", None) or ["test*.txt"])]
    if config.getoption("doctestmodules", None):
        globs.append("*.py")
    return file == testpath or any(
        fnmatch(str(file), f"*/{text}") if "/" in text else file.match(text) for text in globs
    )
