"""Static checks of the code base's rules (CONTRIBUTING.md). Each function returns the violations."""

import ast
from collections.abc import Iterable, Mapping
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGES = (
    ROOT / "pytest_kcontroller",
    ROOT / "plugins/kcontroller_plugins",
    ROOT / "chaos/kcontroller_chaos",
    ROOT / "reports/kcontroller_reports",
)
DETERMINISTIC = ("model", "utils", "controller", "broker", "stubs", "zookeeper", "wire", "sim")
"""Packages of pytest_kcontroller that must be deterministic for a seed, like all of kcontroller_chaos."""

TOP_LEVEL_FILES = {
    "pytest_kcontroller": (
        "__init__.py",
        "errors.py",
        "hookspecs.py",
        "masking.py",
        "per_thread.py",
        "pytest_plugin.py",
        "seams.py",
        "shell.py",
        "py.typed",
    ),
    "kcontroller_chaos": (
        "__init__.py",
        "checking.py",
        "injection.py",
        "effects.py",
        "feed.py",
        "figures.py",
        "py.typed",
    ),
}
"""Only these public modules may be at the top level of each package."""


def sources(*folders: Path) -> dict[str, str]:
    """Repository-relative file name -> source, without generated modules."""
    files = sorted(file for folder in folders for file in folder.rglob("*.py"))
    texts = {str(file.relative_to(ROOT)): file.read_text(encoding="utf-8") for file in files}
    return {name: text for name, text in texts.items() if not text.startswith("# Generated")}


def deterministic_sources() -> dict[str, str]:
    folders = [ROOT / "pytest_kcontroller" / name for name in DETERMINISTIC]
    return sources(*folders, ROOT / "chaos/kcontroller_chaos", ROOT / "plugins/kcontroller_plugins")


def modules_without_docstring(texts: Mapping[str, str]) -> list[str]:
    return [name for name, text in texts.items() if not ast.get_docstring(ast.parse(text))]


def folders_without_init(roots: Iterable[Path]) -> list[str]:
    folders = {file.parent for root in roots for file in root.rglob("*.py")}
    return sorted(str(folder) for folder in folders if not (folder / "__init__.py").exists())


def unexpected_top_level_files(package: Path, allowed: Iterable[str]) -> list[str]:
    files = {file.name for file in package.iterdir() if file.is_file()}
    return sorted(files - set(allowed))


def fixed_durations(texts: Mapping[str, str]) -> list[str]:
    """Returns `FILE: NAME` for each module-level constant that is a number of seconds, or of their fractions."""
    found = []
    for file, text in texts.items():
        for statement in ast.parse(text).body:
            match statement:
                case ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant()):
                    if name.endswith(("_S", "_MS", "_US")):
                        found.append(f"{file}: {name}")
    return found
