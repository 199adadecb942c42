"""Checks the manual's Python examples with pyright, against the installed package, as a user's editor does.

Run it with `python -m tests.tools.manual_types`. A block with a title is a file of that name, and the other blocks of
a page form one module. Each line keeps the number that it has on the page.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.docs.pages import PAGES, ROOT, blocks

SETTINGS = {"pythonVersion": "3.11", "useLibraryCodeForTypes": False, "reportMissingModuleSource": False}
"""Packages without type information, such as kazoo, have the type `Any`."""
UNPINNED = ("confluent_kafka", "kafka")
"""These clients also have the type `Any`, so that a new release of one cannot fail the check."""
EDITS = ("docs/guides/cluster.md", "docs/guides/plugins.md", "docs/guides/service.md")
"""On these pages, a block without a new title is a fragment that changes an earlier file."""
RELAXED = {
    "docs/guides/hunting.md": "reportOptionalMemberAccess=false, reportOptionalOperand=false, reportArgumentType=false",
}
"""The tests on this page use a hunt's violation and a run's directory, which can be None, without a check."""


def examples_of(page: str) -> dict[str, str]:
    """File name -> source."""
    files: dict[str, str] = {}
    for block in blocks(ROOT / page):
        if block.language != "python" or (page in EDITS and (not block.title or block.title in files)):
            continue
        name = block.title or "page.py"
        text = files.get(name, f"# pyright: {RELAXED[page]}" if page in RELAXED else "")
        files[name] = text + "\n" * (block.line - 1 - text.count("\n")) + block.text
    return files


def main() -> int:
    pages = [str(page.relative_to(ROOT)) for page in PAGES]
    files = {f"{page}/{name}": text for page in pages for name, text in examples_of(page).items()}
    if not files:
        sys.exit("the manual has no Python examples")
    files |= {f"typings/{name}/__init__.pyi": "def __getattr__(name: str): ...\n" for name in UNPINNED}
    files["pyrightconfig.json"] = json.dumps(SETTINGS)
    with tempfile.TemporaryDirectory() as project:
        for name, text in files.items():
            Path(project, name).parent.mkdir(parents=True, exist_ok=True)
            Path(project, name).write_text(text)
        return subprocess.run([sys.executable, "-m", "pyright", "--pythonpath", sys.executable], cwd=project).returncode


if __name__ == "__main__":
    sys.exit(main())
