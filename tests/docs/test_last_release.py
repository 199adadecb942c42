"""The examples in the user docs of the last release work, except those that an upgrade step names.

An example is `PAGE:LINE` in that release: a command, the first line of a block, or line 1 of a file in docs/examples.
Only exit statuses count, because wording is no promise. At a release, replace RELEASE, empty UPGRADED, and adapt the
other constants to the new pages.
"""

import configparser
import pkgutil
import re
import shlex
import shutil
import subprocess
import tarfile
import textwrap

import pytest
from pages import ROOT, Block, Command, blocks, commands

from pytest_kcontroller import cli
from pytest_kcontroller.fixtures.options import OPTIONS
from tests.tools.git import git
from tests.tools.projects import install

pytestmark = pytest.mark.slow

RELEASE = "fa783c83"  # 2.1.0
UPGRADED: dict[str, str] = {"docs/2-other-uses/draining.md:237": "if no fault was active during the plan"}
"""The examples that no longer work, each with a phrase from CHANGELOG.md or changes/*.breaking.md."""

PARTS = {"README.md": 5, "docs/1-manual": 58, "docs/2-other-uses": 68, "docs/3-reference": 59, "docs/examples": 37}
"""The user docs, and the number of examples in each part that need no server."""
ON_SERVERS = 15
"""The number of the other examples."""
LANGUAGES = ("python", "toml", "ini", "diff")
FAILS_ON_PURPOSE = r"--mutant|5-plugins.md:(49|198) |README.md:50 "
ONLY_PARSED = (
    r"kcontroller (doctor|gc|up|node|runner|report|pack|replay|conform) |--(controllers|executor|kafka-release|shard) "
    r"|docker|shrink runs/explore|5-plugins.md:22[67] |(service-.*|kafka-application).md:|^docs/examples/"
    r"|(5-plugins.md:(29|89)|plugin-checks.md:3|cli.md:100|hunting.md:(133|152)) "  # other commands do the same
)
"""Matches `PAGE:LINE COMMAND` if it needs real servers, other runs or the reader's files, or takes too long."""
NEEDS_SERVER = (
    r"def test_\w+\((zookeeper|zk|zk_proxy|toxiproxy|service|controller)\b"
    r'|unittest|ControllerContract|backends=\["process"\]'
)
ONLY_IMPORTED = ("test_no_worse.py", "test_sasl.py")
"""These need the reader's plugins, or Kafka."""
EDITS = {
    "docs/1-manual/5-plugins.md:40": (r"(?s)    def kcontroller_check.*?\n(?=\n\n@)", 4),
    "docs/1-manual/5-plugins.md:61": (r" +return .*# your rule goes here\n", 8),
}
"""The blocks that replace a part of the generated selector: that part, and its indentation."""


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    try:
        git("-C", ROOT, "cat-file", "-e", RELEASE)
    except subprocess.CalledProcessError as error:
        pytest.skip(f"this checkout lacks the commit {RELEASE}, as a shallow clone does: {error.stderr}")
    linked = "tests/fidelity/upstream"  # from docs/examples
    git("-C", ROOT, "archive", "--output", folder / "docs.tar", RELEASE, *PARTS, linked)
    with tarfile.open(folder / "docs.tar") as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.mark.simulated
@pytest.mark.parametrize("part", PARTS)
def test_the_examples_work_on_sim(release, part, docs_project, pytestconfig):
    problems = {}
    for page, examples in examples_by_page(release, part).items():
        project = project_for(page, release, docs_project)
        for example in examples:
            name = name_of(example, release)
            if isinstance(example, Command):
                problems[name] = try_command(example, name, project, pytestconfig)
            elif not needs_server(example):
                problems[name] = try_block(example, name, project, pytestconfig)
    judge(problems)
    assert len(problems) == PARTS[part]


def test_the_examples_work_on_a_real_zookeeper(release, docs_project):
    problems = {}
    for page, examples in examples_by_page(release, *PARTS).items():
        project = project_for(page, release, docs_project)
        for block in filter(needs_server, examples):
            problems[name_of(block, release)] = try_python(block, project)
    judge(problems)
    assert len(problems) == ON_SERVERS


def test_each_exception_is_an_example_with_an_upgrade_step(release):
    files = (ROOT / "CHANGELOG.md", *ROOT.glob("changes/*.breaking.md"))
    steps = " ".join(word for file in files for word in file.read_text("utf-8").split())
    assert [phrase for phrase in UPGRADED.values() if not phrase or phrase not in steps] == []
    names = {name_of(example, release) for page in examples_by_page(release, *PARTS).values() for example in page}
    assert UPGRADED.keys() - names == set()


def judge(problems):
    """`problems` maps each example to its error, or to "" if it works."""
    broken = [f"{name}: {problem}" for name, problem in problems.items() if problem and name not in UPGRADED]
    assert not broken, "repair these, or write an upgrade step and add them to UPGRADED:\n" + "\n".join(broken)
    assert [name for name in UPGRADED if problems.get(name) == ""] == [], "these work, so remove them from UPGRADED"


def examples_by_page(release, *parts):
    """Maps each page, and each file of docs/examples, to its examples in reading order."""
    found = {}
    for file in sorted(file for part in parts for file in (release / part, *(release / part).rglob("*"))):
        if file.suffix == ".md":
            examples = [block for block in blocks(file) if block.title or block.language in LANGUAGES]
            for program in ("kcontroller", ".venv/bin/kcontroller", "pytest"):
                examples += commands(program, file)
            found[file] = sorted(examples, key=lambda example: example.line)
        elif file.suffix in (".py", ".toml"):
            language = "python" if file.suffix == ".py" else "toml"
            found[file] = [Block(file, 1, language, file.name, file.read_text("utf-8"))]
        elif file.suffix == ".yml":
            lines = enumerate(file.read_text("utf-8").splitlines(), 1)
            steps = {number: re.match(r"[ -]*(?:run: )?((kcontroller|pytest) [^<|]+)", line) for number, line in lines}
            found[file] = [Command(file, number, step[1]) for number, step in steps.items() if step]
    return found


def project_for(page, release, docs_project):
    """A folder with the files that the page expects its reader to have."""
    folder = re.sub(r"\W", "_", str(page.relative_to(release)))
    project = docs_project([], re.sub("6_campaigns|7_ci", "1_getting_started", folder))  # they continue that page
    if page.is_relative_to(release / "docs/examples"):
        shutil.copytree(page.parent, project.path, dirs_exist_ok=True)
    shutil.copy(release / "docs/examples/view.json", project.path)
    shutil.copy(release / "docs/examples/demote/demote.py", project.path)
    (project.path / "topics.txt").write_text("Topic: orders  Partition: 0  Leader: 1  Replicas: 1,4  Isr: 1,4\n")
    return project


def name_of(example, release):
    return f"{example.page.relative_to(release).as_posix()}:{example.line}"


def needs_server(example):
    return isinstance(example, Block) and re.search(NEEDS_SERVER, example.text)


def problem_of(ran, *statuses):
    return "" if ran.returncode in statuses else f"exit status {ran.returncode}\n{ran.stdout}{ran.stderr}"


def error_of(function, *arguments):
    try:
        function(*arguments)
    except (Exception, SystemExit) as error:  # noqa: BLE001 - the example may have an upgrade step
        return repr(error)
    return ""


def try_command(command, name, project, config):
    program, *words = command.words
    parse = config._parser.parse if program == "pytest" else cli._parser(cli._commands(words)).parse_args
    if error := error_of(parse, words):
        return f"the parser rejects `{command.text}`: {error}"
    described = f"{name} {command.text} "
    if re.search(ONLY_PARSED, described):
        return ""
    status = 1 if re.search(FAILS_ON_PURPOSE, described) else 0
    if program == "pytest":
        return problem_of(project.pytest(*words, "--kc-backend=sim", "-Wdefault"), status)
    if words[0] == "shrink":
        runs = project.path.glob(re.sub(r"\d{8}T\d{6}", "*", words[1]))
        words[1] = min(runs, default=words[1])
    elif words[0] == "compare" or words[:2] == ["campaign", "run"]:
        words = shlex.split(re.sub(r" --(seeds|backend) \S+", "", command.text))[1:]
        words += ["--backend=sim", "--seeds=1"]
    elif words[0] == "hunt" and status == 0:
        words.append("--max-runs=1")
    problem = problem_of(project.kcontroller(*words), status)
    if words[:3] == ["plugins", "new", "fewest-leaders"] and not problem:
        install(project.path / words[2], project.path)
        project.path /= words[2]
    return problem


def try_block(block, name, project, config):
    """Saves the block as its page says, and uses it."""
    if name in EDITS:
        part, indentation = EDITS[name]
        file = project.path / "fewest_leaders_selector.py"
        text, count = re.subn(part, textwrap.indent(block.text, " " * indentation), file.read_text())
        file.write_text(text)
        return "" if count == 1 else "the generated selector lacks the part to replace"
    if block.language == "diff":
        before, after = (re.sub(rf"(?m)^(\{other}.*\n|.)", "", block.text) for other in "+-")
        for file in project.path.glob("*.py"):
            file.write_text(file.read_text().replace(before, after))
        return ""
    file = project.path / (block.title or f"example.{block.language}")
    file.parent.mkdir(exist_ok=True)
    file.write_text(block.text)
    if block.language == "python":
        return try_python(block, project, "--kc-backend=sim")
    if block.language == "ini":
        return error_of(check_ini, block, config)
    if "[campaign]" in block.text:
        return try_campaign(block, file, project)
    if block.title == "pyproject.toml":
        install(project.path, project.path)
    return ""


def try_campaign(block, file, project):
    if re.search(r'\[system\]|kind = "command"', block.text):
        # The reader's programs and accounts are not on this machine.
        text = re.sub(r'(?m)^command = "(?=\./|patroni)', 'command = "{python} ', block.text)
        file.write_text(re.sub(r"(?m)^user = .*", "", text))
        return problem_of(project.kcontroller("campaign", "plan", file), 0)
    if any(re.search(rf"(run|hunt|compare) {file.name}", found.text) for found in commands("kcontroller", block.page)):
        return ""  # that command runs it, with its plugins
    plugins = ["--plugin=demote"] if '"demote"' in block.text else []
    return problem_of(project.kcontroller("campaign", "run", file, "--backend=sim", "--seeds=1", *plugins), 0)


def try_python(block, project, *options):
    """Runs the tests that the block defines. If it has none, or if a command runs them, only imports it."""
    if not re.search(r"kcontroller|def test_", block.text):
        return ""  # the reader's own program, which may connect somewhere when it is imported
    untitled = [other for other in blocks(block.page) if other.language == "python" and not other.title]
    module = [block] if block.title else untitled[: untitled.index(block) + 1]
    file = project.path / (block.title or "example.py")
    file.write_text("\n".join(part.text for part in module))
    tests = re.findall(r"(?m)^(?:def (?=test_)|class (?=\w*Test))(\w+)", block.text)
    if not tests or block.title in ONLY_IMPORTED or (block.title and commands("pytest", block.page)):
        ran = project.pytest(file.name, "--collect-only", "-Wdefault", *options)
        return problem_of(ran, pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED)
    ran = project.pytest(*(f"{file.name}::{test}" for test in tests), "-Wdefault", *options)
    return problem_of(ran, 0) or ("" if " passed" in ran.stdout else f"no test ran\n{ran.stdout}")


def check_ini(block, config):
    """Starts no session, because one example names the reader's servers."""
    parsed = configparser.ConfigParser()
    parsed.read_string(block.text)
    parsers = {option.ini: option.parse for option in OPTIONS}
    for key, value in parsed["pytest"].items():
        config.getini(key)
        parsers.get(key, str)(value)
    for warning in re.findall(r"::([\w.]+)", block.text):
        pkgutil.resolve_name(warning)
