"""Writes a generated project, with its user's home directory and the files around it.

The node reports through its log: first the paths that it can read and write, then the data file's content at each election.
"""

import os
import site
import subprocess
import sys
import venv
from pathlib import Path

from tests.tools.generated_projects import LAYOUTS

PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
LINKS = 1000
MARK = "written-by-a-node"
"""What a node appends to each probed file, and the name of the file that it creates in each probed directory."""
VARIABLE = "KCT_ZONE"

PYPROJECT = """
[project]
name = "kct-shop"
version = "1"
{entry_point}

[tool.setuptools]
packages = {packages}
package-dir = {{{mapping}}}
package-data."*" = ["*.txt"]
"""
PLUGIN = """
import contextlib, importlib, json, os, sys
from pathlib import Path

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

IS_NODE = not sys.argv[0].endswith("pytest/__main__.py")

def report(subject, value):
    if IS_NODE:
        print("reported", json.dumps([subject, value]), file=sys.stderr, flush=True)

def probe(paths):
    readable, writable = [], []
    for name, path in paths.items():
        is_directory = name.endswith("/")
        with contextlib.suppress(OSError):
            path.read_text()
            readable.append(name)
        with contextlib.suppress(OSError):
            with (path / "{mark}").open("w") if is_directory else path.open("r+") as file:
                file.seek(0, os.SEEK_END)
                file.write(" {mark}")
            writable.append(name)
    report("access", dict(readable=readable, writable=writable))

def package():
    try:
        return Path(importlib.import_module("{module}").__file__).parent
    except ImportError:
        return Path("{package}")

if IS_NODE:
    probe({{{probes}}})

import {module} as shop

def locate():
    {locate}

def read():
    return locate().read_text().split()[0]

{at_import}

class Shop(RankingSelector):
    name = "shop"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        content = None
        try:
            with contextlib.suppress({tolerated}):
                content = read()
        finally:
            report(partition.topic, content)
        return broker

@hookimpl
def kcontroller_leader_selectors():
    return [Shop]
"""
TEST = """
import json, re
from pathlib import Path

import pytest

DATA = Path("{data}")

@pytest.mark.kcontroller(nodes=1, selectors=dict(all="shop"))
def test_the_node_reads_the_file(kcluster, tmp_path_factory):
    def reports():
        logs = "".join(log.read_text() for log in tmp_path_factory.getbasetemp().rglob("node-0.log"))
        return dict(map(json.loads, re.findall(r"reported (.*)\\n", logs)))

    def elect(topic):
        kcluster.create_topic(topic, assignment={{0: [0]}})
        kcluster.wait_until(lambda: topic in reports())
        return reports()[topic]

    before = elect("before")
    {edit}
    after = elect("after")
    kcluster.check()
    assert (before, after) == ("first", "{after}")
"""
EDITED = 'DATA.read_text().replace("first", "second")'
EDITS = {
    "none": [],
    "in place": [f"DATA.write_text({EDITED})"],
    "rename": [f'DATA.with_name("next").write_text({EDITED})', 'DATA.with_name("next").replace(DATA)'],
    "rename of ..data": [
        'DATA.with_name("..2").mkdir()',
        f'DATA.with_name("..2").joinpath(DATA.name).write_text({EDITED})',
        'DATA.with_name("..next").symlink_to("..2")',
        'DATA.with_name("..next").replace(DATA.with_name("..data"))',
    ],
}


class Tree:
    """The absolute paths of a project that is written below `top`."""

    def __init__(self, project, top):
        self.project = project
        self.top = top
        self.root = root = top / "work/shop"
        self.home = {"elsewhere": top / "home", "above project": root.parent, "project": root}[project.home]
        self.working_directory = root / project.working_directory
        self.python = root / ".venv/bin/python"
        self.site = root / ".venv/lib" / PYTHON / "site-packages"
        self.module, source, _ = LAYOUTS[project.layout]
        self.source = root / source
        self.package = self.site.joinpath(*self.module.split(".")) if project.imports_installed_copy else self.source
        self.plugin = self._plugin()
        self.data = self._data_directory() / "cordoned.txt"
        self.target = self._target()
        """The data file after its links are resolved."""
        logs = {"beside plugin": self.plugin.with_name("shop.log"), "named directory": root / "logs"}
        self.logs = logs.get(project.log)
        """The file or directory to which the plugin writes."""

    def _plugin(self):
        if self.project.plugin_is_in_package:
            return self.package / "hooks.py"
        return self.root / ("kct_rules.py" if self.project.plugin == "top-level module" else self.project.plugin)

    def _data_directory(self):
        return {
            "beside plugin": self.plugin.parent,
            "package": self.package,
            "config": self.root / "config",
            "root": self.root,
            "outside": self.top / "outside",
            "home": self.home / "settings",
        }[self.project.place]

    def _target(self):
        directory = {
            "plain": self.data.parent,
            "link into project": self.root / "store",
            "link out of project": self.top / "cache",
            "..data link": self.data.with_name("..1"),
        }[self.project.storage]
        return directory / self.data.name

    def name(self, path):
        """Returns the path relative to the project, without Python's version."""
        return os.path.relpath(path, self.root).replace(PYTHON, "python")

    @property
    def named(self):
        """The paths in the node requirements."""
        paths = {"nothing": [], "file": [self.data]}.get(self.project.named, [self.data.parent])
        if self.project.log == "named directory":
            paths.append(self.logs)
        if self.project.named_module:
            paths.append(self.root / "scripts/kct_weights.py")
        return paths

    @property
    def bystanders(self):
        """The files that the plugin does not need."""
        return [
            self.root / ".env",
            self.root / ".git/config",
            self.root / "notes/plan.txt",
            self.root / "tests/expected.txt",
            self.home / ".netrc",
            self.top / "outside/other.txt",
            self.top / "cache/other.txt",
            self.data.with_name("neighbour.txt"),
            self.target.with_name("neighbour.txt"),
            self.package / "weight.txt",
        ]

    @property
    def probes(self):
        """The paths that a node tries to read and write, by name. The name of a directory ends with a slash."""
        files = [*self.bystanders, self.data]
        directories = [self.root, self.root / "tests", self.home, self.package, self.data.parent, self.root / "logs"]
        return {self.name(path): path for path in files} | {f"{self.name(path)}/": path for path in directories}


def write_project(tree):
    """Writes and installs the project, except for its pytest.ini."""
    project = tree.project
    venv.create(tree.root / ".venv", symlinks=True)
    write(tree.site / "outer.pth", f"import site; site.addsitedir({site.getsitepackages()[0]!r})")
    write_package(tree)
    write(tree.source / tree.plugin.name if project.plugin_is_in_package else tree.plugin, plugin_text(tree))
    if project.install != "absent":
        install(tree)
    write(tree.root / "tests/test_shop.py", text_of_test(tree))
    write(tree.root / "scripts/kct_weights.py")
    (tree.root / "logs").mkdir()
    if project.log == "beside plugin":
        write(tree.logs)
    if project.tests_are_package:
        write(tree.root / "tests/__init__.py")
    for path in tree.bystanders:
        write(path, "unrelated")
    write_data(tree)


def write_settings(tree, added):
    """Writes pytest.ini, whose node requirements also get the `added` words. Returns pytest's options."""
    project = tree.project
    in_ini = [] if project.declared == "option" else [spelled(tree, path, tree.root) for path in tree.named]
    in_option = {
        "ini key": [],
        "option": [spelled(tree, path, tree.working_directory) for path in tree.named],
        "ini key and option": [f"env:{VARIABLE}"],
    }[project.declared]
    import_path = ["scripts"] if project.named_module else []
    if project.install == "absent":
        import_path.append("." if project.layout == "flat" else "src")
    if project.plugin == "top-level module":
        import_path.append(".")
    plugins = {"top-level module": ["kct_rules"], "module in package": [f"{tree.module}.hooks"]}
    settings = {
        "pythonpath": import_path,
        "kc_plugins": plugins.get(project.plugin),
        "kc_node_requirements": [*in_ini, *added],
    }
    lines = [f"{key} = {' '.join(words)}" for key, words in settings.items() if words]
    write(tree.root / "pytest.ini", "\n".join(["[pytest]", *lines]))
    return [f"--kc-node-requirements={word}" for word in in_option]


def spelled(tree, path, start):
    """Returns a path in the project relative to `start`, and any other path in full."""
    return os.path.relpath(path, start) if path.is_relative_to(tree.root) else str(path)


def write(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def link(path, target):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to(os.path.relpath(target, path.parent))


def write_package(tree):
    """Writes the files that an installation copies and records. The data files get their content later."""
    project = tree.project
    packages = [tree.module]
    names = ["__init__.py", "weight.txt"]
    if project.data_is_in_package and project.imports_installed_copy:
        names += [tree.data.name, "neighbour.txt"]
    for name in names:
        write(tree.source / name)
    if project.linked_subpackage:
        write(tree.top / "work/common/__init__.py")
        link(tree.source / "common", tree.top / "work/common")
        packages.append(f"{tree.module}.common")
    entry_point = f'entry-points.kcontroller.shop = "{tree.module}.hooks"' if project.plugin == "entry point" else ""
    _, _, mapping = LAYOUTS[project.layout]
    write(tree.root / "pyproject.toml", PYPROJECT.format(packages=packages, mapping=mapping, entry_point=entry_point))


def install(tree):
    what = "--editable=." if tree.project.install == "editable" else "."
    options = ["--no-index", "--no-deps", "--no-build-isolation", "--no-compile", "--no-cache-dir"]
    command = [tree.python, "-P", "-m", "pip", "install", *options, what]
    ran = subprocess.run(command, cwd=tree.root, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def write_data(tree):
    project = tree.project
    write(tree.target, "first")
    if project.storage == "..data link":
        link(tree.data.with_name("..data"), tree.target.parent)
        link(tree.data, tree.data.with_name("..data") / tree.data.name)
    elif project.storage != "plain":
        link(tree.data, tree.target)
    if project.named == "package":
        write(tree.data.with_name("__init__.py"))
    for number in range(LINKS if project.many_links else 0):
        cached = tree.top / f"cache/{number:064}"
        write(cached)
        link(tree.data.with_name(f"sample-{number}.bin"), cached)


def plugin_text(tree):
    project = tree.project
    probes = [f"{name!r}: {probe_expression(tree, path)}" for name, path in tree.probes.items()]
    at_import = []
    if project.linked_subpackage:
        at_import.append(f"import {tree.module}.common")
    if project.named_module:
        at_import.append("import kct_weights")
    if project.declared == "ini key and option":
        at_import.append(f"ZONE = os.environ[{VARIABLE!r}]")
    if project.reading == "at import":
        at_import.append("read()")
    if project.log == "beside plugin":
        at_import.append('Path(__file__).with_name("shop.log").open("a").close()')
    if project.log == "named directory":
        at_import.append(f'Path({os.path.relpath(tree.logs, tree.working_directory)!r}, "shop.log").open("a").close()')
    return PLUGIN.format(
        module=tree.module,
        package=tree.package,
        mark=MARK,
        probes=", ".join(probes),
        locate="\n    ".join(locating_lines(tree)),
        at_import="\n".join(at_import),
        tolerated="OSError" if project.reading == "with default" else "",
    )


def probe_expression(tree, path):
    """Returns the expression for a path in a node, where the package may have another path."""
    if path.is_relative_to(tree.package):
        return f"package() / {str(path.relative_to(tree.package))!r}"
    return f"Path({str(path)!r})"


def locating_lines(tree):
    """Returns the body of the plugin's function that returns the data file."""
    project = tree.project
    if project.reach == "relative path":
        return [f"return Path({os.path.relpath(tree.data, tree.working_directory)!r})"]
    if project.reach == "Path.home()":
        return [f"return Path.home() / {str(tree.data.relative_to(tree.home))!r}"]
    variable = "shop.__file__" if project.place == "package" else "__file__"
    file = tree.package / "__init__.py" if project.place == "package" else tree.plugin
    needed = [file, tree.data, tree.target] if project.reach == "resolve()" else [file, tree.data]
    base = Path(os.path.commonpath(needed))
    level = file.parents.index(base)
    rest = str(tree.data.relative_to(base))
    if project.reach == "__file__":
        return [f"return Path({variable}).parents[{level}] / {rest!r}"]
    return [
        f"base = Path({variable}).resolve().parents[{level}]",
        f"return base / (base / {rest!r}).resolve().relative_to(base)",
    ]


def text_of_test(tree):
    project = tree.project
    swaps_link = project.edit == "rename" and project.storage == "..data link"
    edit = EDITS["rename of ..data" if swaps_link else project.edit]
    return TEST.format(data=tree.data, edit="\n    ".join(edit), after="second" if edit else "first")
