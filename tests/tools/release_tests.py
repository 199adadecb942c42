"""Runs the fixture tests and documented examples of earlier releases, from git, against the working tree.

    python -m tests.tools.release_tests                      # what needs no Docker, Kafka or Spark
    python -m tests.tools.release_tests --scope sim          # what needs no server
    python -m tests.tools.release_tests --scope all
    python -m tests.tools.release_tests --scope sim --release last --skip-missing    # as in CI
    python -m tests.tools.release_tests --release 0.5.0 -- --last-failed -x    # further arguments go to pytest

tests/data/compat/release_tests.toml names the releases, and the tests that are left out with the reason. In a release's
folder, this module is also a pytest plugin. It selects the tests, and lets them ignore notes and a guide's output.
"""

from __future__ import annotations

import argparse
import importlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
DATA = "tests/data/compat/release_tests.toml"
PLUGIN = "tests.tools.release_tests"
PACKAGES = ("pytest_kcontroller", "plugins", "chaos/kcontroller_chaos", "reports")
"""The product, which must come from the working tree."""
IMPORT_PATH = (ROOT, ROOT / "plugins", ROOT / "chaos", ROOT / "reports")
DOCKER_FIXTURES = frozenset({"in_containers", "zookeeper_image"})
STEPS = {
    "sim": [("simulated and (guide or not slow)", 2)],
    "local": [("simulated and (guide or not exhaustive)", 2), ("sessions and not exhaustive", 5)],
    "all": [("simulated", 2), ("sessions", 5), ("jvm", 0)],
}
"""The marker expression and the number of workers of each pytest run, as in tests/tools/steps.py."""


def read_data():
    return tomllib.loads((ROOT / DATA).read_text())


def left_out(data, release):
    """Returns the patterns of the tests that do not run for this release."""
    entries = [entry for entry in data["left_out"] if release in entry.get("releases", [release])]
    return [pattern for entry in entries for pattern in entry["tests"]]


def matches(node_id, pattern):
    """A pattern names a file, a test or one of its cases. `*` stands for any text."""
    expression = re.escape(pattern).replace(r"\*", ".*")
    return re.fullmatch(rf"{expression}(::.*|\[.*)?", node_id, re.DOTALL) is not None


def needs_docker(item):
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    on_docker = any(getattr(value, "requirement", None) == "docker" for value in parameters)
    return on_docker or not DOCKER_FIXTURES.isdisjoint(item.fixturenames)


def pytest_addoption(parser):
    parser.addoption("--release")
    parser.addoption("--release-scope")


def pytest_configure(config):
    config.addinivalue_line("markers", "guide: runs in every scope, and compares only exit statuses")
    ignore_notes(config)
    restore_internal_names()


def ignore_notes(config):
    """Keeps a release's suite from failing a test for a note, because a new note is no break."""
    if notes := config.pluginmanager.get_plugin("tests.tools.notes"):
        notes.unexpected_notes = lambda _: []


def restore_internal_names():
    """Restores the names that have moved or gone, because one failed import would hide all tests of a file."""
    for former, module in read_data()["moved"].items():
        former_module, _, name = former.rpartition(".")
        setattr(importlib.import_module(former_module), name, getattr(importlib.import_module(module), name))
    for former in read_data()["deleted"]:
        former_module, _, name = former.rpartition(".")
        setattr(importlib.import_module(former_module), name, None)


def pytest_ignore_collect(collection_path, config):
    """A file that is left out may fail to import."""
    path = os.path.relpath(collection_path, config.rootpath)
    return path in left_out(read_data(), config.option.release) or None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    data = read_data()
    patterns = left_out(data, config.option.release)
    if config.option.release_scope != "all":
        patterns += data["need_docker"]
    selected = []
    deselected = []
    for item in items:
        if any(matches(item.nodeid, pattern) for pattern in data["guides"]):
            item.add_marker("guide")
        is_listed = any(matches(item.nodeid, pattern) for pattern in patterns)
        is_out_of_scope = config.option.release_scope != "all" and needs_docker(item)
        (deselected if is_listed or is_out_of_scope else selected).append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


@pytest.fixture(autouse=True)
def guides_show_no_output(request):
    """Hides the output in a guide's console blocks, so that its test compares only the exit statuses."""
    if request.node.get_closest_marker("guide"):
        blocks = request.module.blocks
        patch = request.getfixturevalue("monkeypatch")
        patch.setattr(request.module, "blocks", lambda *pages: list(map(without_output, blocks(*pages))))


def without_output(block):
    """Returns a console block with only its command, and any other block unchanged."""
    if block.language != "console":
        return block
    command, *_ = block.text.splitlines(keepends=True)
    return replace(block, text=command)


def why_missing(commit):
    """Returns why git cannot read the commit, or "" if it can."""
    if shutil.which("git") is None:
        return "git is not installed"
    command = ["git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}"]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        return f"git cannot read the commit {commit}; in a shallow clone, run `git fetch --unshallow`"
    return ""


def extract(commit, tree):
    """Writes the release without its product code, and with this plugin and its data."""
    paths = [".", *(f":!{package}" for package in PACKAGES)]
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit, *paths], stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)
    shutil.copy(__file__, tree / "tests/tools")
    shutil.copy(ROOT / DATA, tree / DATA)


def run_release(release, data, scope, arguments):
    """Returns whether all selected tests passed."""
    passed = True
    with tempfile.TemporaryDirectory(prefix=f"release-{release}-") as directory:
        tree = Path(directory)
        extract(data["releases"][release], tree)
        # The release's `tests` package comes first, also in the processes that its tests start.
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, [tree, *IMPORT_PATH]))}
        paths = [path for path in data["paths"] if (tree / path).exists()]
        for number, (markers, workers) in enumerate(STEPS[scope]):
            print(f"== {release}: {markers}", flush=True)
            cache = ROOT / ".pytest_cache" / f"release-{release}-{scope}-{number}"
            command = [sys.executable, "-m", "pytest", "-p", PLUGIN, f"--release={release}", f"--release-scope={scope}"]
            command += ["-q", "-m", markers, "-n", str(workers), "--dist=loadfile", "-o", f"cache_dir={cache}"]
            command += ["--no-loadscope-reorder"]  # the guide's long test starts first
            command += ["--disable-warnings"]  # .ci/run fails for a listed deprecation, which is normal in old tests
            command += ["--continue-on-collection-errors", "--last-failed-no-failures=none", *arguments, *paths]
            status = subprocess.run(command, cwd=tree, env=environment, check=False).returncode
            may_select_nothing = bool(arguments) and status == pytest.ExitCode.NO_TESTS_COLLECTED
            passed &= status == pytest.ExitCode.OK or may_select_nothing
    return passed


def main():
    data = read_data()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scope", choices=STEPS, default="local")
    parser.add_argument("--release", choices=[*data["releases"], "last"], action="append", help="default: all")
    parser.add_argument("--skip-missing", action="store_true", help="skip a release that git cannot read")
    parser.add_argument("arguments", nargs="*", help="for pytest, after --")
    options = parser.parse_args()

    *_, last = data["releases"]
    failed = []
    for name in options.release or data["releases"]:
        release = last if name == "last" else name
        if reason := why_missing(data["releases"][release]):
            if not options.skip_missing:
                sys.exit(reason)
            print(f"SKIPPED the tests of {release}: {reason}")
        elif not run_release(release, data, options.scope, options.arguments):
            failed.append(release)
    if failed:
        sys.exit(f"tests of {' and '.join(failed)} failed: fix the product, or list a test with its reason in {DATA}")


if __name__ == "__main__":
    main()
