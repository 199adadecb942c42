"""The first program in the runner's container. It installs this package and the project, and becomes the command.

    python3 entry.py PACKAGES PROJECT install|loose COMMAND...

It imports only the standard library, because this package is not importable yet.
"""

from __future__ import annotations

import os
import signal
import site
import subprocess
import sys
from pathlib import Path
from typing import NoReturn

ENVIRONMENT_ERROR = 6
NOT_FOUND = 127
SCRIPT = f"""#!{sys.executable}
from pytest_kcontroller.cli import main
if __name__ == "__main__":
    raise SystemExit(main())
"""


def main() -> NoReturn:
    packages, project, kind, *command = sys.argv[1:]
    if not site.ENABLE_USER_SITE:
        _fail("python3 ignores a user's packages", "choose a --base whose python3 is not in a virtual environment")
    user_site = Path(site.getusersitepackages())
    user_site.mkdir(parents=True)
    (user_site / "pytest_kcontroller.pth").write_text(packages, encoding="utf-8")
    script = Path(site.getuserbase(), "bin/kcontroller")
    script.parent.mkdir()
    script.write_text(SCRIPT, encoding="utf-8")
    script.chmod(0o755)
    os.environ["PATH"] = os.pathsep.join([str(script.parent), *os.get_exec_path()])
    os.chdir(project)
    pip = [sys.executable, "-P", "-m", "pip", "install", "--quiet", "--user", "--no-deps", "--no-build-isolation"]
    if kind == "install" and subprocess.call([*pip, "--editable", "."], stdout=sys.stderr):
        _fail("cannot install the project", "`pip install -e .` must work without .git and the excluded files")
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # the command would inherit that Python ignores it
    try:
        os.execvp(command[0], command)
    except (OSError, ValueError) as error:
        _fail(f"cannot run {command[0]!r}: {error}", "correct the name, or add it to the requirements", NOT_FOUND)


def _fail(what: str, hint: str, status: int = ENVIRONMENT_ERROR) -> NoReturn:
    print(f"kcontroller: in the runner: {what}\n  -> {hint}", file=sys.stderr)
    sys.exit(status)


if __name__ == "__main__":
    main()
