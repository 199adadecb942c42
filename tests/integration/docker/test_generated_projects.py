"""On `docker`, a generated project does what it does on `process`, or the output has a remedy that works.

The recording has the results of commit dd0d9420, and what its nodes could read and write.
"""

import json
import re
from dataclasses import asdict, replace

import pytest

from tests.tools.generated_project_runs import IS_ROOT, RECORDING, temporary_images, written
from tests.tools.generated_projects import generate, missing_values
from tests.tools.required import require_from_ci_group

pytestmark = pytest.mark.exhaustive

PROJECTS = generate()
RECORDED = json.loads(RECORDING.read_text())
STALE_NOTE = re.compile(r"^kcontroller:.*the nodes missed.*name (\S+) in the node requirements$", re.MULTILINE)
ROOT_HINT = re.compile(r"kc_node_requirements = \.(?![\w/])")
LOG_LINE = re.compile(r"\d{4}-\d\d-\d\d ")
MODULE_HINT = re.compile(r"lacks the module kct_")
MOVE_HINT = "first move the hooks to a module"
NAMING_HINT = re.compile(r"node[-_ ]requirements")


@pytest.fixture(scope="module")
def images(in_containers):
    with temporary_images(in_containers) as images:
        yield images


@pytest.fixture
def runner(name, images):
    project = PROJECTS[name]
    if project.install != "absent":
        require_from_ci_group("setuptools>=70.1")
    if project.only_group_reads and not IS_ROOT:
        pytest.skip("only root can create a file that belongs to another user")
    with written(project, images) as runner:
        yield runner


def agrees(result, truth):
    return result.passed and result.contents == truth.contents


def remedies(tree, output):
    """Yields the words to add to the node requirements, for each remedy that the output offers."""
    if ROOT_HINT.search(output):
        yield ["."]
    if MODULE_HINT.search(output):
        yield [str(tree.package)]
    if NAMING_HINT.search(output):
        used = [tree.data] if tree.logs is None else [tree.data, tree.logs]
        yield [str(path) for path in used]


def has_working_hint(runner, result, truth, added=()):
    """Returns whether the project agrees after a remedy of `result`, which had the `added` words.

    A project may lack several things, so a remedy may lead to the next one. A note on a stale file must work by itself.
    """
    if paths := STALE_NOTE.findall(result.output):
        return agrees(runner.run("docker", [*added, *paths]), truth)
    if MOVE_HINT in result.output:
        return works_as_module(runner, truth)
    for words in remedies(runner.tree, result.output):
        new = [word for word in words if word not in added]
        if not new:
            continue
        rerun = runner.run("docker", [*added, *new])
        if agrees(rerun, truth) or has_working_hint(runner, rerun, truth, [*added, *new]):
            return True
    return False


def works_as_module(runner, truth):
    """Returns whether the project agrees, or has a working hint, once its hooks are in a module."""
    with written(replace(runner.tree.project, plugin="top-level module"), runner.images) as moved:
        result = moved.run("docker")
        return agrees(result, truth) or has_working_hint(moved, result, truth)


def is_stale_without_note(tree, result, named):
    is_named = any(map(tree.data.is_relative_to, named))
    is_stale = tree.project.edit != "none" and result.contents[1] == "first"
    return is_named and is_stale and not STALE_NOTE.search(result.output)


def directories_beside(tree, file):
    """Returns the directories of a file and of its target that are in the project. The home directory never is."""
    directories = [file.parent, tree.target.parent] if file == tree.data else [file.parent]
    return [path for path in directories if path.is_relative_to(tree.root) and path != tree.home]


def names_below(tree, directories):
    return {name for name, path in tree.probes.items() if any(map(path.is_relative_to, directories))}


def access_problems(tree, named, before, after):
    """Yields each difference between two nodes' access that the rule for mounts does not allow."""
    beside = directories_beside(tree, tree.data) if tree.data in named else []
    # The recorded nodes could read the directory of a link's target too, but at another path.
    linked = directories_beside(tree, tree.target) if tree.data.parent in named else []
    appeared = set(after["readable"]) - set(before["readable"])
    exposed = appeared - names_below(tree, [*named, *beside, *linked])
    if exposed:
        yield f"became readable: {sorted(exposed)}"
    is_data_writable = tree.name(tree.data) in before["changed"]
    may_become_writable = names_below(tree, beside if is_data_writable else [])
    for kind, description in (("writable", "writable"), ("changed", "writable outside the node")):
        if lost := set(before[kind]) - set(after[kind]):
            yield f"no longer {description}: {sorted(lost)}"
        new_copies = appeared - set(after["changed"])
        if gained := set(after[kind]) - set(before[kind]) - may_become_writable - new_copies:
            yield f"became {description}: {sorted(gained)}"


def problems(tree, named, result, recorded):
    """Yields what is wrong with one run, whether or not it agrees with `process`."""
    if recorded["passed"] and not result.passed:
        yield "it passes in the recording, but fails now"
    if is_stale_without_note(tree, result, named):
        yield "the node read a stale named file, without a note"
    if result.bytecode:
        yield f"the node left bytecode in {result.bytecode}"
    if recorded["access"] and result.access:
        yield from access_problems(tree, named, recorded["access"], result.access)


def outputs(runner):
    """Yields the output of each failed run, without ZooKeeper's log."""
    for arguments, result in runner.results.items():
        if not result.passed:
            yield f"The run with {arguments} read {result.contents}:"
            yield from (line for line in result.output.splitlines() if not LOG_LINE.match(line))


def test_the_projects_have_every_value():
    assert missing_values(PROJECTS.values()) == []


def test_the_recording_has_these_projects():
    recorded = {name: entry["project"] for name, entry in RECORDED.items()}
    assert recorded == {name: asdict(project) for name, project in PROJECTS.items()}


@pytest.mark.parametrize("name", PROJECTS)
def test_docker_agrees_with_process_or_has_a_working_hint(name, runner):
    tree = runner.tree
    truth = runner.run("process")
    assert truth.passed, truth.output

    result = runner.run("docker")
    found = list(problems(tree, tree.named, result, RECORDED[name]["as written"]))
    if not agrees(result, truth) and not has_working_hint(runner, result, truth):
        found.append("it disagrees with `process`, and no hint works")

    with_root = runner.run("docker", ["."])
    found_with_root = list(problems(tree, [*tree.named, tree.root], with_root, RECORDED[name]["root named"]))
    if tree.project.only_reads_project and not agrees(with_root, truth):
        found_with_root.append("it disagrees with `process`")

    found += [f"with `.` named, {problem}" for problem in found_with_root]
    assert not found, "\n".join([*found, str(tree.project), *outputs(runner)])
