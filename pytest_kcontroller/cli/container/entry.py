"""The first program in the runner's container. It installs this package and the project, and becomes the command.

    python3 entry.py PACKAGES PROJECT COMMAND...

It imports only the standard library, because this package is not importable yet. entry.json has a `Setup`.
"""

from __future__ import annotations

import hashlib
import importlib.metadata
import json
import os
import runpy
import shutil
import signal
import site
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Literal, NoReturn, TypedDict

ENVIRONMENT_ERROR = 6
NOT_FOUND = 127
PATH_FILE = "~kcontroller_runner.pth"  # Python reads it after all others
INSTALLED = Path(".kcontroller-runner/installed.json")
"""Maps each file that the project's install wrote to its SHA-256."""
MOUNTED_SOCKET = Path("/kcontroller-docker.sock")  # some engines reject a mount below a link, such as /var/run
SCRIPT = f"""#!{sys.executable}
from pytest_kcontroller.cli import main
if __name__ == "__main__":
    raise SystemExit(main())
"""


Kind = Literal["package", "maybe-package", "loose", "image"]


class Setup(TypedDict):
    kind: Kind
    expected: list[str]
    """The distributions whose absence gets a note."""
    unread: list[str]
    """Where the project declares dependencies that the image ignores."""


def main() -> NoReturn:
    packages, project, *command = sys.argv[1:]
    setup: Setup = json.loads(Path(__file__).with_suffix(".json").read_bytes())
    os.chdir(project)
    if MOUNTED_SOCKET.exists():
        _link_socket(Path("/var/run/docker.sock"))
    if setup["kind"] == "image":
        _outrank_image(packages)
    elif not site.ENABLE_USER_SITE:
        _fail("python3 ignores a user's packages", "pass an image with a virtual environment as --image, not --base")
    else:
        Path(site.getusersitepackages()).mkdir(parents=True)
        Path(site.getusersitepackages(), PATH_FILE).write_text(packages, encoding="utf-8")
    script = Path(site.getuserbase(), "bin/kcontroller")
    script.parent.mkdir(parents=True)
    script.write_text(SCRIPT, encoding="utf-8")
    script.chmod(0o755)
    os.environ["PATH"] = os.pathsep.join([str(script.parent), *os.get_exec_path()])
    if json.loads(Path(__file__).with_name("lost_tests.json").read_bytes()):
        others = os.environ.get("PYTEST_PLUGINS", "")
        os.environ["PYTEST_PLUGINS"] = f"pytest_kcontroller.cli.container.lost_tests,{others}".rstrip(",")
    if setup["kind"] in ("package", "maybe-package"):
        _install(required=setup["kind"] == "package")
    _note_differences(setup, [packages, site.getusersitepackages(), *sys.path])
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # the command would inherit that Python ignores it
    try:
        os.execvp(command[0], command)
    except (OSError, ValueError) as error:
        _fail(f"cannot run {command[0]!r}: {error}", "correct the name, or add it to the requirements", NOT_FOUND)


def _link_socket(link: Path) -> None:
    link.parent.resolve().mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(MOUNTED_SOCKET)


def _outrank_image(packages: str) -> None:
    """Puts this package and the project's copy before the image's packages, in every Python process."""
    if not any(importlib.metadata.distributions(name="kazoo")):
        hint = "install them in the image, and put their environment first on its PATH"
        _fail(f"{sys.executable} lacks the dependencies of pytest-kcontroller", hint)
    import_path = runpy.run_path(str(Path(__file__).with_name("import_path.py")))
    import_path["prefer_copy"](packages, Path(site.getsitepackages()[0], PATH_FILE))


def _install(*, required: bool) -> None:
    """Tries again without results such as runs/, which setuptools takes for packages in a flat layout."""
    pip = [sys.executable, "-P", "-m", "pip", "install", "-q", "--user", "--no-deps", "--no-build-isolation", "-e", "."]
    results = set(filter(_may_be_result, Path().iterdir()))
    with _recording_writes(), ExitStack() as stack:
        attempt = subprocess.run(pip, capture_output=True, check=False)
        failed = attempt.returncode != 0
        while mistaken := _taken_for_packages(results, attempt):
            results -= mistaken
            for path in mistaken:
                stack.enter_context(_hidden(path))
            attempt = subprocess.run(pip, capture_output=True, check=False)
            failed &= attempt.returncode != 0
    if failed and required:
        sys.stderr.buffer.write(attempt.stderr)
        hint = "use --image; or, for a version from git, pass --env SETUPTOOLS_SCM_PRETEND_VERSION=1.0"
        _fail("`pip install -e .` fails in the copy, which lacks .git and the excluded files", hint)
    if failed:
        print("kcontroller: note: pip cannot install the project, so it runs as plain files", file=sys.stderr)


def _taken_for_packages(results: set[Path], attempt: subprocess.CompletedProcess[bytes]) -> set[Path]:
    """Returns the results that setuptools names in its error, or installs instead of the project."""
    if attempt.returncode:
        return {path for path in results if repr(path.stem).encode() in attempt.stderr}
    records = Path(site.getusersitepackages()).glob("*/top_level.txt")
    names = {name for file in records for name in file.read_text("utf-8").split()}
    installed = {path for path in results if path.stem in names}
    return installed if names == {path.stem for path in installed} else set()


@contextmanager
def _hidden(path: Path) -> Iterator[None]:
    aside = Path(tempfile.mkdtemp(), path.name)
    shutil.move(path, aside)
    try:
        yield
    finally:
        if path.is_dir():  # the build has created it again
            shutil.copytree(aside, path, symlinks=True, dirs_exist_ok=True)
        else:
            shutil.move(aside, path)


def _may_be_result(path: Path) -> bool:
    """Whether this is a test module, or a folder with no other Python code."""
    if not path.is_dir():
        return path.match("test_*.py")
    is_candidate = path.name.isidentifier() and path.name.lower() not in ("doc", "docs", "licenses")
    return is_candidate and all(file.match("test_*.py") for file in path.rglob("*.py"))


@contextmanager
def _recording_writes() -> Iterator[None]:
    """Lists the block's files in INSTALLED. Restores the caller's modules, such as a _version.py."""
    before = {path: path.stat().st_mtime_ns for path in Path().rglob("*") if path.is_file()}
    modules = {path: path.read_bytes() for path in before if path.suffix == ".py"}
    try:
        yield
    finally:
        written = {path for path in Path().rglob("*") if path.is_file() and path.stat().st_mtime_ns != before.get(path)}
        for path in written & modules.keys():
            path.write_bytes(modules[path])
        digests = {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in written}
        INSTALLED.write_text(json.dumps(digests), encoding="utf-8")


def _note_differences(setup: Setup, path: list[str]) -> None:
    absent = [name for name in setup["expected"] if not any(importlib.metadata.distributions(name=name, path=path))]
    differences = {"lacks": absent, "does not read": setup["unread"]}
    if facts := [f"{verb} {', '.join(names)}" for verb, names in differences.items() if names]:
        hint = "run in your own environment with --image, or list packages in --requirements"
        if setup["kind"] == "image":
            hint = "install what you need in your --image"
        print(f"kcontroller: note: the runner {'; it '.join(facts)}\n  -> {hint}", file=sys.stderr)


def _fail(what: str, hint: str, status: int = ENVIRONMENT_ERROR) -> NoReturn:
    print(f"kcontroller: in the runner: {what}\n  -> {hint}", file=sys.stderr)
    sys.exit(status)


if __name__ == "__main__":
    main()
