"""The recorded examples of each release, in tests/data/compat/releases.

VERSION.json has the commands and their original exit statuses. It names each input file by a digest, and files.json.xz
maps the digests of all releases to their texts.
"""

from __future__ import annotations

import hashlib
import json
import lzma
import os
import re
import shlex
from dataclasses import asdict, dataclass, field
from functools import cache
from pathlib import Path

DATA = Path(__file__).parents[2] / "data/compat/releases"
FILES = DATA / "files.json.xz"
PYTEST_OPTIONS = [f"-pno:{name}" for name in ("cacheprovider", "asyncio", "anyio", "rerunfailures")]


@dataclass(frozen=True)
class Step:
    """A command and its original result. `passed` counts the tests that passed, so that a skip is noticed.

    `files` maps a path to the text that is written before the command runs, or to None if the file is removed.
    """

    command: str
    status: int
    files: dict[str, str | None] = field(default_factory=dict)
    passed: int = 0


@dataclass
class Recording:
    """The steps of an example run in order in one folder. `left_out` maps a reason to what is not run for it.

    `documented` has every `kcontroller` command of the docs as it is written, whether a step runs it or not.
    """

    examples: dict[str, list[Step]] = field(default_factory=dict)
    documented: list[str] = field(default_factory=list)
    left_out: dict[str, list[str]] = field(default_factory=dict)


def versions() -> list[str]:
    return sorted((path.stem for path in DATA.glob("*.json")), key=lambda name: list(map(int, name.split("."))))


@cache
def load(version: str) -> Recording:
    texts = _texts()
    stored = json.loads((DATA / f"{version}.json").read_text())
    examples = {
        name: [
            Step(**step | {"files": {path: texts[key] if key else None for path, key in step.get("files", {}).items()}})
            for step in steps
        ]
        for name, steps in stored.pop("examples").items()
    }
    return Recording(examples, **stored)


def save(version: str, recording: Recording) -> None:
    _texts.cache_clear()  # another release may have been recorded meanwhile
    texts = _texts() if FILES.exists() else {}

    def digest(text: str) -> str:
        key = hashlib.sha256(text.encode()).hexdigest()[:10]
        texts[key] = text
        return key

    def line(step: Step) -> str:
        files = {path: None if text is None else digest(text) for path, text in step.files.items()}
        fields = asdict(step) | {"files": files}
        return json.dumps({name: value for name, value in fields.items() if value or name == "status"})

    examples = {name: list(map(line, steps)) for name, steps in recording.examples.items()}
    text = json.dumps(vars(recording) | {"examples": examples}, indent=1)
    (DATA / f"{version}.json").write_text(re.sub(r'"\{.*\}"', lambda step: json.loads(step[0]), text) + "\n")
    in_use = "".join(path.read_text() for path in DATA.glob("*.json"))
    FILES.write_bytes(lzma.compress(json.dumps({key: texts[key] for key in sorted(texts) if key in in_use}).encode()))


@cache
def _texts() -> dict[str, str]:
    return json.loads(lzma.decompress(FILES.read_bytes()))


def released_file(version: str, path: str) -> str:
    """The text of a file that an example of this release uses."""
    return next(text for steps in load(version).examples.values() for step in steps if (text := step.files.get(path)))


def write_files(folder: Path, files: dict[str, str | None]) -> None:
    for name, text in files.items():
        if text is None:
            (folder / name).unlink(missing_ok=True)
        else:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)


def words_of(command: str, folder: Path) -> list[str]:
    """Splits a command, and replaces each pattern by its first match in `folder`."""
    return [
        str(min(folder.glob(word), default=folder / word).relative_to(folder)) if "*" in word else word
        for word in shlex.split(command)
    ]


def environment(*paths: Path) -> dict[str, str]:
    """The environment of a user's shell, in which Python imports from `paths`."""
    outside = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    return outside | {"PYTHONPATH": os.pathsep.join(map(str, paths))}


def passed_in(output: str) -> int:
    """The number of passed tests in pytest's last line."""
    found = re.search(r"(\d+) passed.*\n\Z", output)
    return int(found[1]) if found else 0
