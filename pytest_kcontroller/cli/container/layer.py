"""The program that installs one layer of the runner image: `python3 layer.py SETTINGS`. It leaves no credential.

SETTINGS is a JSON file with these keys:

    lines      the lines of a requirements file, and constraints that begin with `PIN`
    private    pairs of a package's name and the lines that require it by that name. The project takes such a package
               from a source of its own, as in `[tool.uv.sources]`. The public index may have an unrelated package of
               that name, so it is installed from another source or not at all.
    has_index  whether the project declares an index of its own. Any package may then be private, so pip must not know
               the public index.
    proxies    the environment variables for HTTP proxies
"""

from __future__ import annotations

import importlib.metadata
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

PIN = "constraint: "
"""Precedes each line that comes from a constraints file."""
PUBLIC_INDEX = re.compile(r"(?i)//(www\.)?pypi(\.python)?\.org[:/]")


def main(file: Path) -> int:
    """Installs the private packages and then the others, and returns pip's status."""
    settings = json.loads(file.read_bytes())
    file.unlink()
    os.environ.update(settings["proxies"])
    lines = [line for line in settings["lines"] if not line.startswith(PIN)]
    constraints = [line.removeprefix(PIN) for line in settings["lines"] if line.startswith(PIN)]
    lines += filter(_is_installed, constraints)  # an earlier layer may have chosen another version
    options = [line for line in lines if line.startswith("-")]
    if settings.get("has_index") and any(map(PUBLIC_INDEX.search, [*_configured_indexes(), *options])):
        what = "the project has its own index, but pip also uses the public one, which may have an unrelated package"
        hint = "make your index the only one, with PIP_INDEX_URL in the --base image; or use --image"
        sys.exit(f"kcontroller: in the runner: {what}\n  -> {hint}")
    urls = [line for line in lines if "/" in line and line not in options]
    if settings["private"] and urls:  # one of them may supply a private package
        _install(options + urls, constraints, "--no-deps", "-qqq")
    for name, requirements in settings["private"]:
        failed = _install([*_private_sources(lines), *(requirements or [name])], constraints, "--no-deps", "-qqq")
        if failed:
            lines = [line for line in lines if line not in requirements]
        installed = next(iter(importlib.metadata.distributions(name=name)), None)
        # No other package may fetch it from the public index. No version is below 0.
        constraints.append(f"{name}=={installed.version}" if installed else f"{name}<0")
    status = _install(lines, constraints)
    _remove_recorded_urls()
    return status


def _remove_recorded_urls() -> None:
    """Deletes pip's records of where packages came from. pip omits a password, but not a token elsewhere in the URL."""
    for distribution in importlib.metadata.distributions():
        if distribution.read_text("direct_url.json"):
            for path in distribution.files or ():
                if path.match("*.dist-info/direct_url.json"):
                    Path(path.locate()).unlink()


def _is_installed(line: str) -> bool:
    name = re.match(r"\w[\w.-]*", line)
    return name is not None and any(importlib.metadata.distributions(name=name[0]))


def _private_sources(lines: list[str]) -> list[str]:
    """Returns the options that leave pip every source of the image and of `lines`, except the public index."""
    options = [f"--extra-index-url {url}" for url in _configured_indexes()]
    options += [line for line in lines if line.startswith("-")]
    return ["--index-url file:///nonexistent", *(line for line in options if not PUBLIC_INDEX.search(line))]


def _configured_indexes() -> list[str]:
    """Returns the URLs of the indexes that the image's pip uses."""
    try:
        from pip._internal.commands import create_command

        configured, _ = create_command("install").parse_args([])
        return [] if configured.no_index else [configured.index_url, *configured.extra_index_urls]
    except (ImportError, AttributeError, TypeError) as error:
        hint = "choose a --base with another version of pip, or use --image"
        sys.exit(f"kcontroller: in the runner: cannot read which indexes pip uses: {error}\n  -> {hint}")


def _install(lines: list[str], constraints: list[str], *options: str) -> int:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "constraints.txt").write_text("\n".join(constraints), encoding="utf-8")
        file = Path(folder, "requirements.txt")
        file.write_text("\n".join(["-c constraints.txt", *lines]), encoding="utf-8")
        return subprocess.call([sys.executable, "-m", "pip", "install", "--no-cache-dir", *options, "-r", file])


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
