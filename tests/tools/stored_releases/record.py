"""Records the campaigns and documented examples of a release, by running them with that release's code.

    python -m tests.tools.stored_releases.record 0.5.0
    python -m tests.tools.stored_releases.record 0.1.0 docs/mutants.md    # only this campaign file or page, again

The commit comes from the table in docs/3-reference/compatibility.md. The release runs with the dependencies of this
environment.
Commands are changed to use the `sim` backend and few seeds. A violation that a generated schedule found is stored as a
run to replay, because a later release may generate another schedule from the seed. A campaign file that an earlier
release had with the same contents is not recorded again.
"""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from itertools import pairwise, takewhile
from pathlib import Path

from benchmarks.revisions import ROOT, commit_of
from tests.docs.pages import Block, Command, blocks, commands
from tests.tools.stored_releases.recording import (
    PYTEST_OPTIONS,
    Recording,
    Step,
    environment,
    load,
    passed_in,
    save,
    versions,
    words_of,
    write_files,
)

VIOLATED, USAGE_ERROR, NOTHING_RAN = 1, 2, 5
MAX_SKIPPED_FINDINGS = 3
MAIN = {
    "kcontroller": ["-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"],
    "pytest": ["-m", "pytest", *PYTEST_OPTIONS],
}
NOT_RUN = {
    r"--backend[= ](kafka|docker)|--kc-backend[= ](kafka|docker)|zookeeper[= ]container": "needs Docker or Apache Kafka",
    r"^kcontroller runner ": "needs a Docker engine",
    r"^pytest .*test_billing\.py": "its marker chooses Apache Kafka, whatever --kc-backend is",
    r"^kcontroller report|--executor spark": "starts Spark; the report's tests read the stored runs of each release",
    r"^kcontroller (up|node) ": "runs until it is interrupted",
    r"^kcontroller (doctor|gc)": "its status depends on the machine",
    r"^pytest tests/": "runs the project's own tests",
}
REJECTED = "the release rejects it on sim, or without files that the page does not show; a campaign is only planned"
REAL = "needs real servers; the test is only collected"
FAILED = "fails with the release on sim, or without an edit of the checkout; the test is only collected"
SERVERS = {"zookeeper", "zk", "zk_proxy", "toxiproxy", "kc_system", "kc_stub_brokers", "kafka_release"}
"""Fixtures that start real servers on every backend."""
RUN_FILES = ("run.json", "campaign.toml", "schedule.jsonl", "verdicts.json")
NEVER = "until = 2999-01-01"
EXPECTED = '\n[[expected]]\ninvariant = "{}"\nreason = "a known bug"\n' + NEVER + "\n"


class Example:
    """Runs commands with the release in `tree`, in a folder of their own, and collects them as steps."""

    def __init__(self, name: str, tree: Path, recording: Recording) -> None:
        self.name, self.tree, self.recording = name, tree, recording
        self.folder = Path(tempfile.mkdtemp(dir=tree.parent))
        self.unrecorded: dict[str, str | None] = {}
        self.seen: set[str] = set()

    def write(self, path: str, text: str | None) -> None:
        """An `[[expected]]` entry would change the status on the day it expires, so it gets a distant date."""
        self.unrecorded[path] = text and re.sub(r"(?m)^until = [\d-]+", NEVER, text)
        write_files(self.folder, {path: self.unrecorded[path]})
        self.seen.clear()

    def run(self, words: list[str], tree: Path | None = None) -> subprocess.CompletedProcess[str]:
        program, *arguments = words_of(shlex.join(words), self.folder)
        env = environment(self.folder, *((tree or self.tree) / name for name in ("", "plugins", "chaos", "reports")))
        env["PATH"] = ""  # a status must not depend on the programs of this machine
        env["KCONTROLLER_JAVA"] = "/no-java"  # the test of the examples starts no server, so a step must not need one
        command = [sys.executable, *MAIN[program], *arguments]
        return subprocess.run(command, cwd=self.folder, env=env, capture_output=True, text=True, check=False)

    def add(self, words: list[str], status: int, passed: int = 0) -> None:
        command, verb = shlex.join(words), shlex.join(words[:2])
        recorded = (step.command for steps in self.recording.examples.values() for step in steps)
        if verb in ("kcontroller hunt", "kcontroller compare") and any(one.startswith(verb) for one in recorded):
            self.leave_out(command, "is slow, so only the first hunt without a finding and the first comparison run")
        elif command not in self.seen:
            self.recording.examples[self.name].append(Step(command, status, self.unrecorded, passed))
            self.unrecorded = {}
            self.seen.add(command)
            print(f"{self.name}: {command}: {status}", flush=True)

    def leave_out(self, what: str, reason: str) -> None:
        listed = self.recording.left_out.setdefault(reason, [])
        if (line := f"{self.name}: {what}") not in listed:
            listed.append(line)

    def kcontroller(self, words: list[str]) -> list[str]:
        """Records a command, or why it is left out. Returns the invariants that it violated."""
        trial, short = _shortened(words, self.folder)
        ran, run = self._try(trial)
        if words[1] == "hunt" and ran.returncode == NOTHING_RAN:  # a busy machine finished no run in time
            ran, run = self._try(_with(trial, "--max-seconds", "20"))
        if ran.returncode == USAGE_ERROR:
            error = ran.stderr.splitlines()[0].replace(str(self.folder), ".").replace(str(self.tree), ".")
            self.leave_out(f"{shlex.join(words)} ({error})", REJECTED)
            if words[1:3] == ["campaign", "run"] and not self.run(plan := _plan(words[3])).returncode:
                self.add(plan, 0)
            return []
        if run is None or words[1] not in ("campaign", "hunt"):
            self.add(short, ran.returncode if short == trial or words[1] == "hunt" else self.run(short).returncode)
            return []
        if words[1] == "hunt":
            run = self._robust_finding(trial, run)
        if "generator" in tomllib.loads((run / "campaign.toml").read_text()):
            stored = f"stored/{run.parent.name}-seed-{_seed(run)}"
            for name in RUN_FILES:
                self.write(f"{stored}/{name}", (run / name).read_text())
            short = ["kcontroller", "replay", stored]
        else:
            short = _with(short, "--seeds", str(_seed(run)))
        self.add(short, ran.returncode if short == trial else self.run(short).returncode)
        return _violated(run)

    def _try(self, words: list[str]) -> tuple[subprocess.CompletedProcess[str], Path | None]:
        """Also returns the first run that the command wrote and that made it fail."""
        before = set(self.folder.rglob("verdicts.json"))
        ran = self.run(words)
        new = sorted(file.parent for file in set(self.folder.rglob("verdicts.json")) - before)
        return ran, next(filter(_violated, new), None) if ran.returncode == VIOLATED else None

    def _robust_finding(self, hunt: list[str], run: Path) -> Path:
        """Skips findings that depend on a race which the current simulator times differently, but not all of them."""
        for _ in range(MAX_SKIPPED_FINDINGS):
            replay = ["kcontroller", "replay", str(run.relative_to(self.folder)), "--out", "replays"]
            if self.run(replay, ROOT).returncode == VIOLATED:
                break
            self.leave_out(f"{shlex.join(hunt)} (seed {_seed(run)})", "the finding depends on the simulator's timing")
            run = self._try(_with(hunt, "--from-seed", str(_seed(run) + 1)))[1] or run
        return run

    def pytest(self, words: list[str], *, must_pass: bool = False) -> None:
        """Runs the tests that work on `sim`, and only collects the others. `must_pass` leaves out tests that fail."""
        words = [*(word for word in words if not word.startswith(("--kc-backend", "--kc-require"))), "--kc-backend=sim"]
        plan = self.run([*words, "--setup-plan"])
        used = dict(re.findall(r"(?m)^ +(\S+::\S+)(?: \(fixtures used: (.*)\))?", plan.stdout))
        if plan.returncode not in (0, NOTHING_RAN) or not (used or must_pass):
            self.leave_out(shlex.join(words), "is a fragment, or needs files that the page does not show")
            return
        if declared := re.search(r"(\d+) deselected", plan.stdout):
            self.leave_out(f"{declared[1]} with a `backends` marker that excludes sim", REAL)
        skipped = {test: REAL for test, fixtures in used.items() if SERVERS.intersection(fixtures.split(", "))}
        if must_pass and len(skipped) < len(used):
            ran = self.run([*words, "-rfE", *(f"--deselect={test}" for test in skipped)])
            skipped |= dict.fromkeys(re.findall(r"(?m)^(?:FAILED|ERROR) (\S+::\S+)", ran.stdout), FAILED)
        for test, reason in skipped.items():
            self.leave_out(test, reason)
        words += ["--setup-plan"] if used and len(skipped) >= len(used) else [f"--deselect={test}" for test in skipped]
        ran = self.run(words)
        self.add(words, ran.returncode, passed_in(ran.stdout))


def _with(words: list[str], flag: str, value: str) -> list[str]:
    at = words.index(flag) if flag in words else len(words)
    return [*words[:at], flag, value, *words[at + 2 :]]


def _plan(file: str) -> list[str]:
    return ["kcontroller", "campaign", "plan", file, "--seed", "1"]


def _shortened(words: list[str], folder: Path) -> tuple[list[str], list[str]]:
    """The command that finds out whether the example violates an invariant, and the cheaper one to record if not."""
    for flag, value in (("--times", "2"), ("--jobs", "1")):
        words = _with(words, flag, value) if flag in words else words
    if words[1] == "hunt":  # without a limit, it runs until it finds a violation
        seconds = "3" if any(word.startswith("--max-") for word in words) else "120"
        words = _with(_with(words, "--jobs", "1"), "--max-seconds", "600")
        return _with(words, "--max-seconds", seconds), _with(words, "--max-runs", "1")
    if words[1] == "compare":
        words = _with(_with(words, "--backend", "sim"), "--seeds", "1")
    if words[1] == "replay" and "--seed" in words:
        words = _with(words, "--backend", "sim")
    if words[1:3] != ["campaign", "run"]:
        return words, words
    words, file = _with(words, "--backend", "sim"), folder / words[3]
    seeds = tomllib.loads(file.read_text()).get("campaign", {}).get("seeds", 1) if file.is_file() else 1
    seeds = words[words.index("--seeds") + 1] if "--seeds" in words else str(seeds)
    first, *others = map(int, re.findall(r"\d+", seeds))
    few = f"{first}..{min(others[-1], first + 4)}" if others else str(first)
    return _with(words, "--seeds", few), _with(words, "--seeds", few if "--shard" in words else str(first))


def _seed(run: Path) -> int:
    return json.loads((run / "run.json").read_text())["seed"]


def _violated(run: Path) -> list[str]:
    invariants = json.loads((run / "verdicts.json").read_text())["invariants"]
    return [entry["name"] for entry in invariants if entry["verdict"] == "violated"]


def record_campaign(file: Path, example: Example) -> None:
    """A mutant's campaign runs with the mutant, and again with the resulting violations as `[[expected]]` entries."""
    example.write(example.name, file.read_text())
    mutant = ["--mutant", file.stem] if file.parent.name == "mutants" else []
    if (violated := example.kcontroller(["kcontroller", "campaign", "run", example.name, *mutant])) and mutant:
        command = shlex.split(example.recording.examples[example.name][-1].command)
        example.write("expected.toml", file.read_text() + "".join(map(EXPECTED.format, violated)))
        example.kcontroller(["expected.toml" if word == example.name else word for word in command])


def record_page(page: Path, example: Example, shared: dict[str, str]) -> None:
    """Follows the page from top to bottom, then runs the campaigns and tests that no command of the page has run."""
    found = blocks(page)
    lines = [command for program in (*MAIN, "rm") for command in commands(program, page)]
    unused = [block for block in found if block.language == "toml" or (block.language == "python" and not block.title)]
    for reason in re.findall(r"(?m)^<!-- not executed: (.*) -->$", page.read_text()):
        example.leave_out(reason, "the page marks the block as not executable")
    for item in sorted([*found, *lines], key=lambda item: (item.line, isinstance(item, Command))):
        if isinstance(item, Block):
            if item.title and item.title != "pyproject.toml":
                example.write(item.title, item.text)
            continue
        words = [re.sub(r"\d{8}T\d{6}", "*", word) for word in item.words]
        if words[0] == "kcontroller" and shlex.join(item.words) not in example.recording.documented:
            example.recording.documented.append(shlex.join(item.words))
        if reason := next((why for pattern, why in NOT_RUN.items() if re.search(pattern, shlex.join(words))), None):
            example.leave_out(shlex.join(words), reason)
            continue
        for path in _named_files(words):
            earlier = [block for block in found if block.line < item.line and _may_be(block, path)]
            unused = [block for block in unused if block not in earlier[-1:]]
            if not (example.folder / path).exists() and (text := earlier[-1].text if earlier else shared.get(path)):
                example.write(path, text)
        if words[0] == "rm":
            example.write(words[1], None)
        else:
            getattr(example, words[0])(words)
    for block in unused:
        if block.language == "toml" and "[campaign]" in block.text:
            example.write(path := block.title or f"line-{block.line}.toml", block.text)
            example.kcontroller(["kcontroller", "campaign", "run", path])
    if python := [block.text for block in unused if block.language == "python"]:
        example.write(path := f"test_{page.stem.lower().replace('-', '_')}.py", "\n\n".join(python))
        example.pytest(["pytest", path], must_pass=True)


def _named_files(words: list[str]) -> Iterator[str]:
    for previous, word in pairwise(words):
        if previous == "--plugin":
            yield f"{word}.py"
        elif word.endswith((".toml", ".py", ".json")):
            yield word


def _may_be(block: Block, path: str) -> bool:
    """A page may show a file without a title, and name it only in the text."""
    if block.title or "/" in path:
        return block.title == path
    return (
        "[campaign]" in block.text if path.endswith(".toml") else path.startswith("test_") and "def test_" in block.text
    )


def _is_recorded(name: str, text: str, releases: list[str]) -> bool:
    """Whether one of the releases has this campaign file, apart from its comments."""
    steps = (step for release in releases for step in load(release).examples.get(name, ()))
    return any(tomllib.loads(step.files.get(name) or "") == tomllib.loads(text) for step in steps)


def record(tree: Path, recording: Recording, only: list[str], earlier: list[str]) -> Recording:
    """Replaces the named examples in `recording`, or adds all of the release's examples."""
    pages = [tree / "README.md", *sorted(tree.glob("docs/**/*.md"))]
    files = sorted([*tree.glob("chaos/campaigns/**/*.toml"), *tree.glob("docs/examples/**/*.toml")])
    shared = {block.title: block.text for block in blocks(*pages) if block.title}
    shared |= {str(file.relative_to(tree)): file.read_text() for file in (*files, *tree.glob("docs/examples/*.json"))}
    for file in [tree / name for name in only] or [*files, *pages]:
        example = Example(str(file.relative_to(tree)), tree, recording)
        recording.examples[example.name] = []
        for lines in recording.left_out.values():
            lines[:] = [line for line in lines if not line.startswith(f"{example.name}: ")]
        if file.suffix != ".toml":
            record_page(file, example, shared)
        elif _is_recorded(example.name, file.read_text(), earlier):
            example.leave_out("unchanged", "runs as an example of an earlier release")
        else:
            record_campaign(file, example)
    examples, left_out = (
        {key: lines for key, lines in part.items() if lines} for part in (recording.examples, recording.left_out)
    )
    return Recording(examples, recording.documented, left_out)


if __name__ == "__main__":
    version, *names = sys.argv[1:]
    with tempfile.TemporaryDirectory() as scratch:
        (released := Path(scratch, "release")).mkdir()
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit_of(version)], check=True, stdout=subprocess.PIPE)
        subprocess.run(["tar", "-x", "-C", released], input=archive.stdout, check=True)
        before = list(takewhile(version.__ne__, versions()))
        save(version, record(released, load(version) if names else Recording(), names, before))
