"""A plugin author's steps on CPython for Windows, under Wine."""

import os
import re
import shlex

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.docs.pages import ROOT, blocks, commands
from tests.tools.programs import run_kcontroller
from tests.tools.projects import install
from tests.tools.wine import running_wine

pytestmark = [pytest.mark.exhaustive, pytest.mark.simulated, pytest.mark.timeout(scaled(600))]

GETTING_STARTED = ROOT / "docs/1-manual/4-getting-started.md"


@pytest.fixture(scope="module")
def wine(tmp_path_factory):
    with running_wine(tmp_path_factory.mktemp("wine")) as wine:
        yield wine


class Project:
    """A directory that both systems use. Its name has a space, as many on Windows do."""

    def __init__(self, wine, directory):
        self._wine = wine
        self.site = directory / "site"
        self.path = directory / "my project"
        self.path.mkdir()

    def on_windows(self, *words, status=0):
        ran = self._wine.run(*words, cwd=self.path, site=self.site)
        assert ran.returncode == status, ran.stdout
        return ran.stdout

    def on_linux(self, program, *arguments, status=0):
        assert program == "kcontroller"
        ran = run_kcontroller(*arguments, cwd=self.path, env=os.environ | {"PYTHONPATH": str(self.site)})
        assert ran.returncode == status, ran.stdout + ran.stderr
        return ran.stdout

    def runs(self, folder):
        """The run directories, by seed."""
        found = [file.parent.relative_to(self.path) for file in (self.path / folder).glob("*/*/run.json")]
        assert found, f"{folder} has no runs"
        return sorted(found, key=lambda run: run.name.partition("-seed-")[2])

    def histories(self, folder):
        """The bytes of each run's schedule and history, by file name."""
        found = []
        for run in self.runs(folder):
            files = [self.path / run / "schedule.jsonl", *(self.path / run / "history").iterdir()]
            found.append({file.name: file.read_bytes().splitlines(keepends=True) for file in files})
        return found


@pytest.fixture
def project(wine, tmp_path):
    return Project(wine, tmp_path)


def stable(line):
    """Masks durations, timestamps and the separator of paths."""
    return re.sub(r"in [\d.]+ ?s( \([\d:]+\))?|\d{8}T\d{6}", "TIME", line).replace("\\", "/").strip()


def test_getting_started_gives_the_histories_of_linux(project):
    shown_by_command = {}  # of a repeated command only the last run, which covers the earlier ones
    for block in blocks(GETTING_STARTED):
        if block.language == "console":
            command, *shown = block.text.splitlines()
            shown_by_command[command] = shown
        else:
            (project.path / block.title).write_text(block.text, newline="\r\n")
    install(project.path, project.site)
    for command, shown in shown_by_command.items():
        if "--scenarios" in command:  # the next test runs it
            continue
        output = project.on_windows(*shlex.split(command)[1:])
        printed = [stable(line) for line in output.splitlines()]
        assert [line for line in shown if line != "..." and stable(line) not in printed] == [], output

    (own,) = (command.words for command in commands("kcontroller", GETTING_STARTED) if "sim" in command.words)
    project.on_linux(*own, "--out", "linux")
    assert project.histories("runs") == project.histories("linux")

    builtin = shlex.split(
        "kcontroller campaign run builtin:plugins --backend sim --selector offline=demote:brokers=[0]"
    )
    project.on_windows(*builtin, "--seeds", "4", "--out", "builtin-windows")
    project.on_linux(*builtin, "--seeds", "4", "--out", "builtin-linux")
    assert project.histories("builtin-windows") == project.histories("builtin-linux")


def test_a_new_plugin_passes_until_it_is_broken_and_the_failure_replays(project):
    project.on_windows("kcontroller", "plugins", "new", "sticky")
    project.path /= "sticky"
    install(project.path, project.site)
    assert " passed" in project.on_windows("pytest")
    project.on_windows("kcontroller", "plugins", "check", "sticky", "--scenarios")

    for folder in (project.path, project.site):
        selector = folder / "sticky_selector.py"
        selector.write_text(selector.read_text().replace("return partition.", "return -partition."))
    failures = project.on_windows("pytest", "-k", "own-rule", status=1)
    assert "own-rule: FAILED" in failures

    campaign = ("kcontroller", "campaign", "run", "campaign.toml", "--backend", "sim", "--seeds", "1")
    project.on_windows(*campaign, "--out", "windows", status=1)
    project.on_linux(*campaign, "--out", "linux", status=1)
    for replay, source in ((project.on_windows, "linux"), (project.on_linux, "windows")):
        (run,) = project.runs(source)
        output = replay("kcontroller", "replay", run, "--out", f"replay-of-{source}", status=1)
        assert "reproduced 1 of 1 times" in output
    for folder in ("windows", "replay-of-linux", "replay-of-windows"):
        assert project.histories(folder) == project.histories("linux"), folder


def test_a_real_backend_names_the_alternatives(project):
    (project.path / "test_cluster.py").write_text("def test_cluster(kcluster): pass\ndef test_other(): pass\n")
    output = project.on_windows("pytest", "-q", status=1)
    for text in ("needs Linux", "--kc-backend=sim", "WSL 2", "container", "1 passed, 1 error"):
        assert text in output
