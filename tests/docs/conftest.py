"""Builds a project from the code blocks of a docs page."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parent))  # pages.py

from pages import Block

from pytest_kcontroller.infra.timing import scaled
from tests.tools import leaked_sockets
from tests.tools.programs import run_kcontroller, run_pytest

Project = Callable[..., "DocsProject"]
LIMIT_S = 600
"""Timeout for all examples of one page."""

KAFKA_PYTHON = """

from leaked_sockets import IGNORED, leaked_sockets

pytestmark = pytest.mark.filterwarnings(IGNORED)
"""
"""Preamble for a page that uses kafka-python."""


class DocsProject:
    """A folder with a file for each titled block and a test module for each page."""

    def __init__(self, path: Path, blocks: list[Block]) -> None:
        self.path = path
        for page in {block.page for block in blocks}:
            module = [block for block in blocks if block.page == page and block.title is None]
            if python := [block for block in module if block.language == "python"]:
                (path / f"test_{page.parent.name}_{page.stem}.py".replace("-", "_")).write_text(_module(python))
        shutil.copy(leaked_sockets.__file__, path)
        for block in blocks:
            if block.title is not None:
                (path / block.title).parent.mkdir(parents=True, exist_ok=True)
                (path / block.title).write_text(block.text)
        outside = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        self._environment = outside | {"PYTHONPATH": str(path)}

    def pytest(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        configured = any((self.path / name).exists() for name in ("pytest.ini", "pyproject.toml"))
        ini = () if configured else ("-c", os.devnull)
        # kafka-python warns when it is imported.
        rest = (
            "--rootdir",
            str(self.path),
            # The examples do not need these plugins, and one of them warns about its own settings.
            *(word for name in ("cacheprovider", "asyncio", "anyio", "rerunfailures") for word in ("-p", f"no:{name}")),
            "-W",
            "error",
            *(
                word
                for name in ("read", "open")
                for word in ("-W", f"ignore:{name}_text is deprecated:DeprecationWarning")
            ),
            "-ra",
        )
        return run_pytest(*ini, *rest, *arguments, cwd=self.path, env=self._environment, timeout=scaled(LIMIT_S))

    def kcontroller(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return run_kcontroller(*arguments, cwd=self.path, env=self._environment, timeout=scaled(LIMIT_S))


def _module(blocks: list[Block]) -> str:
    """Joins a page's blocks into one module, keeping their line numbers so that tracebacks point into the page."""
    lines: list[str] = []
    for block in blocks:
        lines += [""] * (block.line - 1 - len(lines))
        lines += block.text.splitlines()
    uses_kafka_python = any(line.startswith(("import kafka", "from kafka")) for line in lines)
    return "\n".join(lines) + (KAFKA_PYTHON if uses_kafka_python else "\n")


@pytest.fixture
def docs_project(tmp_path: Path) -> Project:
    def make(blocks: list[Block], folder: str = ".") -> DocsProject:
        (tmp_path / folder).mkdir(parents=True, exist_ok=True)
        return DocsProject(tmp_path / folder, blocks)

    return make
