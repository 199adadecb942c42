"""Checks the manual's Python examples with pyright, against the installed package, as a user's editor does.

Run it with `python -m tests.tools.manual_types`. A block with a title is a file of that name, and the other blocks of
a page form one module. Each line keeps the number that it has on the page. Parameters that name a fixture get the
type that the table in docs/3-reference/fixtures.md recommends.
"""

import ast
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.docs.pages import PAGES, ROOT, blocks

SETTINGS = {"pythonVersion": "3.15", "useLibraryCodeForTypes": False, "reportMissingModuleSource": False}
"""Packages without type information, such as kazoo, have the type `Any`."""
UNPINNED = ("confluent_kafka", "kafka")
"""These clients also have the type `Any`, so that a new release of one cannot fail the check."""
EDITS = ("docs/2-other-uses/service-guide.md",)
"""On these pages, a block without a new title is a fragment that changes an earlier file."""
RELAXED = {
    "docs/2-other-uses/hunting.md": (
        "reportOptionalMemberAccess=false, reportOptionalOperand=false, reportArgumentType=false"
    ),
}
"""The tests on this page use a hunt's violation and a run's directory, which can be None, without a check."""


def fixture_types() -> dict[str, str]:
    """Fixture name -> annotation, from the table of fixtures."""
    table = (ROOT / "docs/3-reference/fixtures.md").read_text().partition("| Fixture | Type |")[2].partition("\n\n")[0]
    types: dict[str, str] = {}
    for row in table.splitlines()[2:]:
        names, classes = (re.findall(r"`(\w+)`", cell) for cell in row.split("|")[1:3])
        for name, kind in zip(names, classes * len(names), strict=False):
            types[name] = "Any" if kind == "KazooClient" else kind
        types |= {name: types[name.removeprefix("shared_")] for name in names if not classes}
    return types


def annotated(source: str, types: dict[str, str]) -> str:
    """Annotates the fixture parameters. The import comes last, so that no line moves."""
    lines = source.split("\n")
    nodes = ast.walk(ast.parse(source))
    parameters = [node for node in nodes if isinstance(node, ast.arg) and node.arg in types and not node.annotation]
    for node in sorted(parameters, key=lambda node: -node.col_offset):
        line, end, kind = lines[node.lineno - 1], node.end_col_offset, types[node.arg]
        if kind != "Any":
            lines[node.lineno - 1] = f'{line[:end]}: "_types.{kind}"{line[end:]}'
    return "\n".join([*lines, "import pytest_kcontroller as _types\n"])


def examples_of(page: str) -> dict[str, str]:
    """File name -> source."""
    files: dict[str, str] = {}
    for block in blocks(ROOT / page):
        if block.language != "python" or (page in EDITS and (not block.title or block.title in files)):
            continue
        name = block.title or "page.py"
        if block.title in files:  # a new version of that file
            name = f"{block.line}/{name}"
        text = files.get(name, f"# pyright: {RELAXED[page]}" if page in RELAXED else "")
        files[name] = text + "\n" * (block.line - 1 - text.count("\n")) + block.text
    return files


def main() -> int:
    pages = [str(page.relative_to(ROOT)) for page in PAGES]
    types = fixture_types()
    files = {f"{page}/{name}": annotated(text, types) for page in pages for name, text in examples_of(page).items()}
    if not files:
        sys.exit("the manual has no Python examples")
    files |= {f"typings/{name}/__init__.pyi": "def __getattr__(name: str): ...\n" for name in UNPINNED}
    files["pyrightconfig.json"] = json.dumps(SETTINGS | {"extraPaths": [str(ROOT / "docs/examples/demote")]})
    with tempfile.TemporaryDirectory() as project:
        for name, text in files.items():
            Path(project, name).parent.mkdir(parents=True, exist_ok=True)
            Path(project, name).write_text(text)
        return subprocess.run([sys.executable, "-m", "pyright", "--pythonpath", sys.executable], cwd=project).returncode


if __name__ == "__main__":
    sys.exit(main())
