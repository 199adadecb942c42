"""Runs CPython for Windows under Wine, in a virtual environment with the wheel of this tree."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pytest_kcontroller.infra.timing import scaled
from tests.tools.required import skip_or_fail

ROOT = Path(__file__).parents[2]
VARIABLE = "KC_TEST_WINE"
"""Names a directory with CPython for Windows in `python`. Wine's own files go into `prefix` there."""
INSTALL_HINT = "`.ci/run --all jvm` installs it if conda-forge has this version of Python for Windows"
COMMAND_S = 200
IDLE_S = 30
"""Wine's server exits this long after its last program, even if pytest was killed."""
PROGRAMS = {
    "pytest": ["-m", "pytest"],
    "kcontroller": ["-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"],
}
ONLY_LOOPBACK = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]


def windows_path(path: Path) -> str:
    return f"Z:{path}".replace("/", "\\")


class Wine:
    """Where network namespaces are allowed, Wine's processes have no network but loopback."""

    def __init__(self, home: Path, directory: Path) -> None:
        self._base = home / "python"
        self._directory = directory
        self._venv = directory / "venv"
        can_isolate = subprocess.run(["env", *ONLY_LOOPBACK, "true"], capture_output=True).returncode == 0
        self._isolation = ONLY_LOOPBACK if can_isolate else []
        self._environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(directory),
            "KC_TIMEOUT_SCALE": str(scaled(1)),
            "WINEPREFIX": str(home / "prefix"),
            "WINEPATH": windows_path(self._base / "Library/bin"),
            "WINEDEBUG": "-all",
            # Otherwise Wine downloads Mono and Gecko, and adds entries to the desktop's menu.
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=",
        }

    def start(self) -> None:
        Path(self._environment["WINEPREFIX"]).mkdir(exist_ok=True)
        # These commands start Wine's services, which would keep a pipe open.
        self._run("wineserver", f"-p{IDLE_S}", output=subprocess.DEVNULL).check_returncode()
        self._run("wine", "winecfg", "-v", "win10", output=subprocess.DEVNULL).check_returncode()
        created = self._run("wine", self._base / "python.exe", "-m", "venv", "--without-pip", windows_path(self._venv))
        assert created.returncode == 0, created.stdout

    def install_wheel(self) -> None:
        pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"]
        subprocess.run([*pip, "wheel", "--no-deps", "--no-build-isolation", "-w", self._directory, ROOT], check=True)
        (wheel,) = self._directory.glob("*.whl")
        (library,) = self._base.glob("python3?*.dll")
        version = library.stem.removeprefix("python")
        platform = ["--platform=win_amd64", f"--python-version={version}", "--only-binary=:all:"]
        target = ["--no-compile", "--target", self._venv / "Lib/site-packages"]
        # pip evaluates markers for Linux, and so misses that pytest needs colorama.
        subprocess.run([*pip, "install", *platform, *target, f"{wheel}[testing]", "colorama"], check=True)

    def run(self, program: str, *arguments: object, cwd: Path, site: Path) -> subprocess.CompletedProcess[str]:
        """Runs one of PROGRAMS. `site` has the installed plugins."""
        python = self._venv / "Scripts/python.exe"
        return self._run("wine", python, *PROGRAMS[program], *arguments, cwd=cwd, PYTHONPATH=windows_path(site))

    def stop(self) -> None:
        self._run("wineserver", "--kill")
        self._run("wineserver", "--wait")

    def _run(
        self, *command: object, cwd: Path | None = None, output: int = subprocess.PIPE, **variables: str
    ) -> subprocess.CompletedProcess[str]:
        """The result's `stdout` has both streams."""
        return subprocess.run(
            [*self._isolation, *map(str, command)],
            cwd=cwd or self._directory,
            env=self._environment | variables,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            errors="replace",
            timeout=scaled(COMMAND_S),
        )


@contextmanager
def running_wine(directory: Path) -> Iterator[Wine]:
    """Skips the test if Wine or its Python is missing."""
    if shutil.which("wine") is None:
        skip_or_fail("wine", f"wine is not on the path; {INSTALL_HINT}")
    home = Path(os.environ.get(VARIABLE, directory)).absolute()
    if not (home / "python/python.exe").exists():
        skip_or_fail("wine", f"${VARIABLE}/python has no CPython for Windows; {INSTALL_HINT}")
    wine = Wine(home, directory)
    try:
        wine.start()
        wine.install_wheel()
        yield wine
    finally:
        wine.stop()
