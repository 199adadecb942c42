"""Makes every Python process in an `--image` import the project's copy. It uses only the standard library."""

from __future__ import annotations

import importlib.metadata
import json
import os
import re
import sys
from pathlib import Path
from urllib.parse import unquote, urlsplit

IN_ANY_PROJECT = {"setup", "conftest", "noxfile", "test", "tests", "docs", "examples", "scripts", "src", "build"}


def prefer_copy(packages: str, path_file: Path) -> None:
    """The working directory is the copy. `packages` has this package."""
    replaced = {entry: folder for entry in sys.path if (folder := _replacement(Path(entry)))}
    first = [packages]
    last = [*replaced.values(), *map(str, Path.cwd().glob("src"))]
    finders = []  # setuptools' finder would still import a deleted module
    for distribution in importlib.metadata.distributions():
        origin = json.loads(distribution.read_text("direct_url.json") or "{}")
        if "dir_info" not in origin and not _is_project(distribution):
            continue
        installed = {file.parts[0].removesuffix(".py") for file in distribution.files or ()}
        names = set((distribution.read_text("top_level.txt") or "").split()) or installed
        roots = _candidates(Path(unquote(urlsplit(origin.get("url", "/")).path)))
        folder = _best_match([root / part for root in roots for part in ("src", ".")], names)
        is_editable = origin.get("dir_info", {}).get("editable")
        if folder and is_editable:
            last.append(folder)
            finders += [name for name in installed if name.startswith("__editable__")]
        elif folder:
            first.append(folder)
        elif _is_project(distribution) and not (is_editable and replaced):
            fact = f"the runner finds no module of {distribution.name} in . or src, so it keeps the image's"
            print(f"kcontroller: note: {fact}\n  -> rebuild the image after each edit", file=sys.stderr)
    statements = [
        "import sys",
        f"at = sys.path.index({str(path_file.parent)!a})",
        f"sys.path[at:at] = {first!a}",
        f"sys.path[:] = dict.fromkeys({replaced!a}.get(entry, entry) for entry in sys.path + {last!a})",
        f"sys.meta_path[:] = [finder for finder in sys.meta_path if finder.__module__ not in {finders!a}]",
    ]
    path_file.write_text("; ".join(statements), encoding="utf-8")
    if inherited := os.environ.get("PYTHONPATH"):
        os.environ["PYTHONPATH"] = os.pathsep.join([*first, inherited])


def _replacement(entry: Path) -> str | None:
    has_libraries = entry.is_relative_to(Path(os.__file__).parent) or any(entry.glob("*.dist-info"))
    if has_libraries or entry.is_relative_to(Path.cwd()):
        return None
    return _best_match(_candidates(entry), _modules(entry))


def _is_project(distribution: importlib.metadata.Distribution) -> bool:
    name = "[-_.]+".join(re.findall(r"[^\W_]+", str(distribution.name)))
    declaration = re.compile(rf"(?i)\bname\s*=\s*['\"]?{name}['\"\s]".encode())
    files = map(Path, ("pyproject.toml", "setup.cfg", "setup.py"))
    return any(file.is_file() and declaration.search(file.read_bytes()) for file in files)


def _candidates(folder: Path) -> list[Path]:
    """The image's /opt/lib may be opt/lib, lib or the root in the copy."""
    return [Path.cwd().joinpath(*folder.parts[start:]) for start in range(1, len(folder.parts) + 1)]


def _best_match(folders: list[Path], names: set[str]) -> str | None:
    """Returns the first folder that has the most of these modules, if it has any."""
    names = names - IN_ANY_PROJECT or names
    counts = {str(folder): len(_modules(folder) & names) for folder in folders}
    return max(counts, key=counts.__getitem__) if any(counts.values()) else None


def _modules(folder: Path) -> set[str]:
    paths = [path for path in folder.glob("*") if path.stem.isidentifier()]
    return {path.stem for path in paths if path.suffix == ".py" or any(path.rglob("*.py"))}
