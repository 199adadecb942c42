"""Executes the examples of Getting started, three guides, and the fixture reference."""

import re
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from examples import GETTING_STARTED, OF_TESTS, of, passed, starter_files, without_numbers, without_times
from pages import ROOT, blocks, commands

from tests.tools.projects import install

KAFKA_GUIDE = blocks(ROOT / "docs/1-manual/2-kafka-application.md")
NEEDS_SERVER = r'\(zookeeper|backends=\["process"\]'
WRITE = "            write_invoice(config, order)\n"


@pytest.mark.slow
def test_fixture_examples_pass_on_sim(docs_project: Callable[..., Any]) -> None:
    """Except those that use a real server."""
    pages = (
        ROOT / "docs/1-manual/3-fixtures.md",
        ROOT / "docs/3-reference/fixtures.md",
        ROOT / "docs/3-reference/pytest.md",
        ROOT / "docs/2-other-uses/kafka-records.md",
        ROOT / "docs/3-reference/nodes.md",
    )
    examples = [block for block in of("python") if block.page in pages and not re.search(NEEDS_SERVER, block.text)]
    ran = docs_project([*examples, *OF_TESTS]).pytest("--kc-backend=sim")
    passed(ran, tests=14)


@pytest.mark.slow
def test_the_linked_examples_pass_outside_the_checkout(docs_project: Callable[..., Any]) -> None:
    project = docs_project([])
    sources = []
    for example in (ROOT / "docs/examples/upstream").glob("*.py"):
        shutil.copy(example, project.path)
        sources.append(example.read_text())
    text = "\n".join(sources)
    # In an editable install, the checkout's tests can be imported from anywhere.
    imported = set(re.findall(r"(?m)^(?:from|import) ([\w.]+)", text))
    assert imported <= {"contextlib", "pytest", "pytest_kcontroller", "pytest_kcontroller.errors"}
    assert "kcluster.backend" not in text

    ran = project.pytest("--strict-markers")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "skipped" not in ran.stdout
    assert "\nkcontroller: " not in ran.stdout.partition("collected")[2], "an example causes a note"

    collected = project.pytest("--strict-markers", "--collect-only", "--kc-backend=process")
    assert collected.returncode == 0, collected.stdout + collected.stderr


@pytest.mark.slow
@pytest.mark.simulated
def test_getting_started_and_the_campaign_guide_print_what_they_show(docs_project: Callable[..., Any]) -> None:
    project = docs_project([])
    project.path /= "project"  # only its parent is on PYTHONPATH
    project.path.mkdir()
    assert walk_through(project, GETTING_STARTED) == [0, 0, 0, 0]
    (compare,) = (command for command in commands("kcontroller", GETTING_STARTED) if "compare" in command.words)
    ran = project.kcontroller(*compare.words[1 : compare.words.index("--seeds")], "--seeds", "1")
    assert "1 of 1 pair compared" in ran.stdout, ran.stdout + ran.stderr
    assert walk_through(project, ROOT / "docs/1-manual/6-campaigns.md") == [1, 0, 0]
    assert walk_through(project, ROOT / "docs/1-manual/7-ci.md") == [0]


@pytest.mark.parametrize("name", ["demote.py", "demote.toml"])
def test_getting_started_shows_the_files_of_the_demo(name: str) -> None:
    (block,) = starter_files(name)
    assert block.text == (ROOT / "docs/examples/demote" / name).read_text()


def expanded(word: str, directory: Path) -> str:
    return str(min(directory.glob(word)).relative_to(directory)) if "*" in word else word


def walk_through(project: Any, page: Path) -> list[int]:
    """Saves the files and runs the commands in page order, and returns the exit statuses."""
    seen = []
    for block in blocks(page):
        if block.language != "console":
            (project.path / (block.title or "test_failover.py")).write_text(block.text)
            if block.title == "pyproject.toml":
                install(project.path, project.path.parent)
            continue
        command, *shown = block.text.splitlines()
        _, program, *arguments = shlex.split(re.sub(r"\d{8}T\d{6}", "*", command))
        ran = getattr(project, program)(*(expanded(word, project.path) for word in arguments))
        seen.append(ran.returncode)
        assert shown, block.where
        printed = map(_stable, ran.stdout.splitlines())  # an iterator, so the order is checked too
        for line in shown:
            assert line == "..." or _stable(line) in printed, f"{block.where}: {line}\n{ran.stdout}{ran.stderr}"
    return seen


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_kafka_guide_finds_the_loss_and_fixes_it(docs_project: Callable[..., Any]) -> None:
    project = docs_project([block for block in KAFKA_GUIDE if block.title])
    (first, *shown), (second, _) = (block.text.splitlines() for block in KAFKA_GUIDE if block.language == "console")

    ran = project.pytest(*first.split()[2:])
    printed = without_numbers(_stable(ran.stdout))
    assert [line for line in shown if line != "..." and without_numbers(_stable(line)) not in printed] == [], ran.stdout

    (project.path / "billing.py").write_text(fixed_billing())
    passed(project.pytest(*second.split()[2:]), tests=2)


@pytest.mark.exhaustive
@pytest.mark.jvm
@pytest.mark.parametrize(
    ("correct", "bug", "check"),
    [("raise KafkaException(errors[0])", "print(errors[0])", "nothing-lost"), (WRITE, WRITE * 2, "no-duplicates")],
    ids=["ignores-a-delivery-error", "bills-twice"],
)
def test_the_kafka_guide_finds_other_bugs(docs_project, correct, bug, check):
    project = docs_project([block for block in KAFKA_GUIDE if block.title])
    (project.path / "billing.py").write_text(fixed_billing().replace(correct, bug))
    ran = project.pytest("--tb=short", "-k", "cut-off", "test_billing.py")
    assert re.findall(r"^E .*violated: (\S+)\nE +b'first' ", ran.stdout, re.MULTILINE) == [check], ran.stdout
    assert ran.stdout.count("\nE   violated: ") == 0, ran.stdout


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_kafka_guides_campaign_finds_the_early_commit(docs_project):
    project = docs_project([block for block in KAFKA_GUIDE if block.title])
    arguments = ["campaign", "run", "shipping.toml", "--backend", "kafka", "--seeds", "1"]
    ran = project.kcontroller(*arguments)
    assert ran.returncode == 1, ran.stdout + ran.stderr
    assert re.search(r"lost \d+ message.*kill on workload:command-0", " ".join(ran.stdout.split())), ran.stdout

    ship_before_commit(project.path / "shipping.py")
    ran = project.kcontroller(*arguments)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def fixed_billing() -> str:
    """The service of the Kafka guide, after the guide's diff."""
    (service,) = (block.text for block in KAFKA_GUIDE if block.title == "billing.py")
    (diff,) = (block.text.splitlines(keepends=True) for block in KAFKA_GUIDE if block.language == "diff")
    before, after = ("".join(line[1:] for line in diff if line[0] != other) for other in "+-")
    return service.replace(before, after)


@pytest.mark.jvm
def test_the_kafka_guides_test_passes_on_kafka_4_with_sasl(docs_project):
    project = docs_project([block for block in KAFKA_GUIDE if block.title])
    (project.path / "billing.py").write_text(fixed_billing())
    edit(project.path / "test_billing.py", "nodes=2,", 'nodes=2, kafka_release="4.4.0", security="SASL_SSL",')

    passed(project.pytest("-k", "cut-off", "test_billing.py"), tests=1)


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_kafka_guides_campaign_holds_on_a_production_cluster(docs_project):
    project = docs_project([block for block in KAFKA_GUIDE if block.title])
    ship_before_commit(project.path / "shipping.py")
    campaign = project.path / "shipping.toml"
    edit(campaign, "nodes = 1", 'nodes = 3\nkafka_release = "4.4.0"\nsecurity = "SASL_SSL"')
    edit(campaign, 'name = "orders"', 'name = "orders"\nreplication_factor = 3')
    edit(campaign, "workload:command-0", "coordinator-of:shipping")

    passed(project.pytest("--kc-backend=kafka", "shipping.toml"), tests=1)


def edit(file: Path, old: str, new: str) -> None:
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def ship_before_commit(program: Path) -> None:
    *start, commit, ship = program.read_text().splitlines()
    program.write_text("\n".join([*start, ship, commit]))


def test_the_test_of_the_kafka_guide_is_short() -> None:
    (test,) = (block for block in KAFKA_GUIDE if block.title == "test_billing.py")
    assert len(test.text.splitlines()) <= 25


def _stable(line: str) -> str:
    """Masks elapsed times and timestamps, and the padding that depends on the terminal's width."""
    line = without_times(re.sub(r"in [\d.]+ ?s( \([\d:]+\))?", "in N s", line))
    return re.sub(r"([ =_-])\1+", r"\1", line).strip()
