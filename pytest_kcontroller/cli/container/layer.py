"""The program that installs one layer of the runner image: `python3 layer.py SETTINGS`. It leaves no credential."""

from __future__ import annotations

import importlib.metadata
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path


def main(file: Path) -> int:
    settings = json.loads(file.read_bytes())
    file.unlink()
    os.environ.update(settings["proxies"])
    lines = settings["lines"]
    forbidden = []
    for line, name in settings["mapped"].items():
        if _install([*_private_sources(lines), line], [], "--no-deps", "-qqq"):
            lines = [other for other in lines if other != line]
            forbidden.append(f"{name}<0")  # nor may another package fetch it
    status = _install(lines, forbidden)
    for distribution in importlib.metadata.distributions():
        if "?" in (distribution.read_text("direct_url.json") or ""):  # pip omits a password, but not a query's token
            (record,) = (path for path in distribution.files or () if path.name == "direct_url.json")
            Path(record.locate()).unlink()
    return status


def _private_sources(lines: list[str]) -> list[str]:
    """Returns the options that leave pip every source of the image and of `lines`, except the public index."""
    from pip._internal.commands import create_command
    from pip._internal.models.index import PyPI

    configured, _ = create_command("install").parse_args([])
    options = [f"--extra-index-url {url}" for url in (configured.index_url, *configured.extra_index_urls)]
    options += [line for line in lines if line.startswith("-")]
    return ["--index-url file:///nonexistent", *(line for line in options if f"//{PyPI.netloc}/" not in line)]


def _install(lines: list[str], constraints: list[str], *options: str) -> int:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "constraints.txt").write_text("\n".join(constraints), encoding="utf-8")
        file = Path(folder, "requirements.txt")
        file.write_text("\n".join(["-c constraints.txt", *lines]), encoding="utf-8")
        return subprocess.call([sys.executable, "-m", "pip", "install", "--no-cache-dir", *options, "-r", file])


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
