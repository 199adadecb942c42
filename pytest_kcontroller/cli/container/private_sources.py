"""Finds where a project takes packages from sources of its own. The public index may have others of the same names."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from packaging.utils import canonicalize_name

from pytest_kcontroller.cli.container.layer import PUBLIC_INDEX

_INDEX_TABLES = ("tool.uv.index", "tool.poetry.source", "tool.pdm.source", "tool.rye.sources")
_UV_URLS = ("index-url", "extra-index-url", "find-links")
_SOURCE_OPTION = re.compile(r"(?:^|\s)(-i|-f|--(?:index|extra|find)[a-z-]*)[ =]*(\S+)")
"""pip also accepts the start of an option's name, such as `--extra-index`."""
_NAMED_URL = re.compile(r"(?:-e\s+)?([\w.-]+)\s*(?:\[.*?\])?\s*@")


def value_at(table: Any, path: str) -> Any:
    """Returns the value under a dotted key, or an empty table."""
    for key in path.split("."):
        table = table.get(key, {}) if isinstance(table, dict) else {}
    return table


def mapped_names(tables: Mapping[str, Any]) -> list[str]:
    """Returns the packages that pyproject.toml takes from a folder, git, a URL or an index other than the public one."""
    public = [str(index.get("name")).lower() for _, index in _indexes(tables) if _is_public(index)]
    declared = list(value_at(tables, "tool.uv.sources").items())
    for group in (value_at(tables, "tool.poetry"), *value_at(tables, "tool.poetry.group").values()):
        declared += value_at(group, "dependencies").items()
    declared += value_at(tables, "tool.poetry.dev-dependencies").items()
    names = []
    for name, value in declared:
        choices = value if isinstance(value, list) else [value]
        if any(_is_private_choice(choice, public) for choice in choices):
            names.append(canonicalize_name(name))
    project = canonicalize_name(value_at(tables, "project.name") or "")
    return [name for name in names if name != project]


def replaced_names(tables: Mapping[str, Any]) -> Iterator[str]:
    """Yields the packages to which a list that the runner does not install gives a URL, as `-e NAME @ file:///...` does."""
    lists = [
        *value_at(tables, "dependency-groups").values(),
        *value_at(tables, "tool.pdm.dev-dependencies").values(),
        value_at(tables, "tool.uv.override-dependencies"),
    ]
    for lines in lists:
        for line in lines:
            if isinstance(line, str) and (named := _NAMED_URL.match(line)):
                yield canonicalize_name(named[1])


def _is_private_choice(choice: Any, public_indexes: Sequence[str]) -> bool:
    if index := value_at(choice, "index") or value_at(choice, "source"):
        return index.lower() not in (*public_indexes, "pypi")
    return any(value_at(choice, key) for key in ("path", "file", "git", "url", "workspace"))


def declared_indexes(tables: Mapping[str, Any]) -> Iterator[str]:
    """Yields the keys that declare an index which may supply any package. Never a URL, which may have a password."""
    for key, index in _indexes(tables):
        only_for_mapped = index.get("explicit") or index.get("priority") == "explicit"
        if not only_for_mapped and not _is_public(index):
            yield key


def _indexes(tables: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    for key in _INDEX_TABLES:
        for index in value_at(tables, key):
            yield key, index
    for table in ("tool.uv", "tool.uv.pip"):
        for name in _UV_URLS:
            key = f"{table}.{name}"
            urls = value_at(tables, key)
            for url in [urls] if isinstance(urls, str) else urls:
                yield key, {"url": url}


def _is_public(index: Mapping[str, Any]) -> bool:
    if "url" not in index:  # Poetry's form
        return str(index.get("name")).lower() == "pypi"
    return PUBLIC_INDEX.search(index["url"]) is not None


def index_options(listed: Sequence[str], *, covers_project: bool) -> Iterator[str]:
    """Yields the options of requirements files that add an index, but leave some packages to the public one.

    `covers_project` is whether the files list all dependencies of the project. Others are installed without their options.
    """
    sources = [source for line in listed if line.startswith("-") for source in _SOURCE_OPTION.findall(line)]
    own = [option for option, url in sources if not PUBLIC_INDEX.search(url)]
    replaces_public = len(own) == len(sources) and any(option.startswith(("-i", "--index")) for option in own)
    if not covers_project or not (replaces_public or "--no-index" in listed):
        yield from own
