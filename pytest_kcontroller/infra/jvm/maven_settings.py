"""Finds out whether Maven's settings keep it away from Maven Central. Maven itself may be unable to run."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from pytest_kcontroller.infra.jvm.environment import OPTION_VARIABLES
from pytest_kcontroller.utils import paths
from pytest_kcontroller.utils.text_files import peek_text

_SETTINGS_OPTION = re.compile(
    r"""(?:^|[\s"'=])(-g?s(?!erver)|-o\b|--offline|--(?:global-|install-)?settings|-Duser\.home|-Dmaven\.conf)"""
)
_CENTRAL_PATTERNS = frozenset({"*", "external:*", "central"})


def central_restriction(maven: Path) -> str | None:
    """Returns why no other program may contact Maven Central in place of the executable `maven`, or None."""
    try:
        for source, options in _options():
            if option := _SETTINGS_OPTION.search(options):
                return f"{source} changes Maven's settings with {option[1]}"
        for file in _settings_files(maven):
            if paths.exists(file) and (restriction := _restriction(file)):
                return f"{file} {restriction}"
    except OSError as error:
        return f"Maven's settings cannot be read: {error}"
    return None


def _options() -> Iterator[tuple[str, str]]:
    """Yields the name and text of each source of Maven's command-line options."""
    for name in ("MAVEN_ARGS", "MAVEN_OPTS", *OPTION_VARIABLES):
        yield f"${name}", os.environ.get(name, "")
    for home in _homes():
        for file in (home / ".mavenrc", home / ".mvn/maven.config"):
            if file.exists():
                yield str(file), peek_text(file)


def _homes() -> list[Path]:
    """Java takes the home directory from the user's account, which can differ from $HOME."""
    import pwd

    try:
        return [Path.home(), Path(pwd.getpwuid(os.getuid()).pw_dir)]
    except KeyError, RuntimeError:
        return [Path(os.environ.get("HOME", "/"))]


def _settings_files(maven: Path) -> Iterator[Path]:
    for home in _homes():
        yield home / ".m2/settings.xml"
    installation = maven.resolve().parent.parent
    yield installation / "conf/settings.xml"
    yield installation / "libexec/conf/settings.xml"  # Homebrew
    for name in ("MAVEN_HOME", "M2_HOME"):
        if directory := os.environ.get(name):
            yield Path(directory, "conf/settings.xml")


def _restriction(file: Path) -> str | None:
    try:
        settings = ElementTree.parse(file)
    except (ElementTree.ParseError, LookupError, ValueError) as error:
        return f"cannot be parsed ({error}) and may name a mirror"
    for mirror in settings.iterfind("{*}mirrors/{*}mirror"):
        if _covers_central(mirror.findtext("{*}mirrorOf", "*")):
            return "names a mirror"
    for repository in settings.iterfind(".//{*}repository"):
        if repository.findtext("{*}id", "").strip() == "central":
            return "replaces Maven Central"
    for proxy in settings.iterfind("{*}proxies/{*}proxy"):
        if proxy.findtext("{*}active", "").strip() != "false":
            return "names a proxy"
    if settings.findtext("{*}offline", "").strip() == "true":
        return "sets offline mode"
    return None


def _covers_central(mirror_of: str) -> bool:
    """Maven's default settings have a mirror of `external:http:*`, which does not. A property may expand to anything."""
    patterns = {pattern.strip() for pattern in mirror_of.split(",")}
    if "!central" in patterns:
        return False
    return "${" in mirror_of or not patterns.isdisjoint(_CENTRAL_PATTERNS)
