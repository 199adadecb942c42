"""The programs that download jars: Maven if it is installed, and otherwise the resolver of the package jgo."""

import importlib.util
import os
import shutil
import sys
import zipfile
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO
from urllib.parse import unquote
from xml.sax.saxutils import escape

from pytest_kcontroller.errors import EnvironmentFailure, install_hint
from pytest_kcontroller.infra.jvm.mirror import Mirror
from pytest_kcontroller.infra.jvm.network import proxy_for, trust_options

JARS = "jars"
"""The subdirectory of its working directory that a fetcher fills."""

Invocation = tuple[list[str], dict[str, str]]
"""A command line, and additional environment variables."""


@dataclass(frozen=True, slots=True)
class Maven:
    """Without a mirror, Maven uses its own settings and local repository."""

    path: Path
    name = "Maven"

    def prepare(self, artifacts: Sequence[str], directory: Path, mirror: Mirror | None) -> Invocation:
        """Writes the input files to the working directory `directory`."""
        (directory / "pom.xml").write_text(pom(artifacts), encoding="utf-8")
        command = [str(self.path), "-B", "dependency:copy-dependencies", f"-DoutputDirectory={directory / JARS}"]
        command.append("--strict-checksums")  # by default, Maven only warns about a wrong one
        if mirror is None:
            return command, {}
        env = {"MIRROR_USER": mirror.user, "MIRROR_PASSWORD": mirror.password}
        proxies = ""
        if (proxy := proxy_for(mirror.url)) is not None:  # from 3.9 on, Maven ignores Java's proxy properties
            env |= {"PROXY_USER": unquote(proxy.username or ""), "PROXY_PASSWORD": unquote(proxy.password or "")}
            address = f"<host>{escape(proxy.hostname or '')}</host><port>{proxy.port or 80}</port>"
            proxies = f"<proxy>{address}{_login('PROXY') if proxy.username else ''}</proxy>"
        (directory / "settings.xml").write_text(
            f"<settings><servers><server><id>mirror</id>{_login('MIRROR') if mirror.user else ''}</server></servers>"
            f"<mirrors><mirror><id>mirror</id><mirrorOf>*</mirrorOf><url>{escape(mirror.url)}</url></mirror></mirrors>"
            f"<proxies>{proxies}</proxies></settings>",
            encoding="utf-8",
        )
        options = [os.environ.get("MAVEN_OPTS", ""), "-XX:-UsePerfData", "-Djava.io.tmpdir=."]
        command += ["-s", "settings.xml", f"-Dmaven.repo.local={directory / 'repository'}"]
        return command, {**env, "MAVEN_OPTS": " ".join(options + trust_options(directory))}


@dataclass(frozen=True, slots=True)
class Jgo:
    """Runs resolver.py, which reads the mirror from the environment."""

    path: Path
    name = "jgo"

    def prepare(self, artifacts: Sequence[str], directory: Path, mirror: Mirror | None) -> Invocation:
        return [sys.executable, "-m", f"{__package__}.resolver", JARS, *artifacts], {}


def _login(prefix: str) -> str:
    """Refers to variables, so that no file holds a password."""
    return f"<username>${{env.{prefix}_USER}}</username><password>${{env.{prefix}_PASSWORD}}</password>"


def pom(artifacts: Sequence[str]) -> str:
    """Returns a pom.xml that depends on each `group:artifact:version`. These override transitive versions."""
    row = "    <dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version></dependency>\n"
    rows = "".join(row.format(*artifact.split(":")) for artifact in artifacts)
    return (
        "<project>\n  <modelVersion>4.0.0</modelVersion>\n"
        "  <groupId>kcontroller</groupId><artifactId>jars</artifactId><version>1</version>\n"
        f"  <packaging>pom</packaging>\n  <dependencies>\n{rows}  </dependencies>\n</project>\n"
    )


def is_damaged(jar: Path | BinaryIO) -> bool:
    """A repository need not publish checksums."""
    try:
        with zipfile.ZipFile(jar) as archive:
            return archive.testzip() is not None
    except zipfile.BadZipFile, zlib.error, EOFError, OSError, ValueError:
        return True


def find_jgo() -> Jgo | None:
    spec = importlib.util.find_spec("jgo")
    if spec is None or spec.origin is None:
        return None
    return Jgo(Path(spec.origin).parent)


def find_fetcher(title: str, alternative: str = "install Maven") -> Maven | Jgo:
    """Returns the program that fetches jars. Raises EnvironmentFailure, which names `title`, if there is none."""
    if (maven := shutil.which("mvn")) is not None:
        return Maven(Path(maven).absolute())
    if (jgo := find_jgo()) is not None:
        return jgo
    raise EnvironmentFailure(
        f"cannot fetch {title}: neither Maven nor the package jgo is installed",
        hint=f"{install_hint('process')}, or {alternative}",
    )
