"""Executes the examples of the application page, and the README's drill, on Kafka's brokers."""

import re
import shlex

import pytest
from examples import passed, without_numbers
from pages import ROOT, blocks, commands

from pytest_kcontroller.infra.timing import scaled

PAGE = ROOT / "docs/1-manual/2-kafka-application.md"
GUIDE = blocks(PAGE)
DRILL, FAILING_TEST, PASSING_TEST = (block for block in GUIDE if block.language == "console")
COMMIT_LAST, SURVIVE_A_FAILED_COMMIT = (block for block in GUIDE if block.language == "diff")
WRITE = "        self.write_invoice(order)\n"
ADDRESS = '"bootstrap.servers": os.environ["KAFKA"]'
LOGIN = """,
    "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "ssl.ca.location": os.environ["CA"],
    "sasl.username": os.environ["LOGIN"], "sasl.password": os.environ["WORD"],
"""
LOGIN_VARIABLES = 'env.CA = "{ca_file}"\nenv.LOGIN = "{sasl_user}"\nenv.WORD = "{sasl_password}"\n'

pytestmark = pytest.mark.timeout(scaled(600))


@pytest.fixture
def project(docs_project):
    return docs_project([block for block in GUIDE if block.title])


@pytest.fixture
def fixed(project):
    """The project after both of the page's corrections."""
    apply(COMMIT_LAST, project)
    apply(SURVIVE_A_FAILED_COMMIT, project)
    return project


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def apply(diff, project):
    lines = diff.text.splitlines(keepends=True)
    before, after = ("".join(line[1:] for line in lines if line[0] != other) for other in "+-")
    edit(project.path / "billing.py", before, after)


def run(project, console):
    """`python` is the reader's activated environment, which is this interpreter here."""
    _prompt, program, *arguments = shlex.split(console.text.splitlines()[0])
    return getattr(project, program)(*("{python}" if word == "python" else word for word in arguments))


def fails_as_shown(project, console):
    ran = run(project, console)
    assert ran.returncode == 1, ran.stdout + ran.stderr
    shown = [line.removesuffix("...") for line in console.text.splitlines()[1:]]
    assert [line for line in shown if without_numbers(line) not in without_numbers(ran.stdout)] == [], ran.stdout


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_readmes_drill_finds_the_loss(docs_project):
    service, console, *_ = blocks(ROOT / "README.md")
    fails_as_shown(docs_project([service]), console)


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_drill_finds_the_early_commit_and_holds_after_the_fix(project):
    fails_as_shown(project, DRILL)

    apply(COMMIT_LAST, project)
    ran = run(project, DRILL)
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_test_finds_the_crash_and_passes_after_the_fix(project):
    apply(COMMIT_LAST, project)
    fails_as_shown(project, FAILING_TEST)

    apply(SURVIVE_A_FAILED_COMMIT, project)
    passed(run(project, PASSING_TEST), tests=1)


@pytest.mark.exhaustive
@pytest.mark.jvm
@pytest.mark.parametrize(
    ("bug", "check"), [("", "nothing-lost"), (WRITE * 2, "no-duplicates")], ids=["bills-nothing", "bills-twice"]
)
def test_the_test_finds_other_bugs(fixed, bug, check):
    edit(fixed.path / "billing.py", WRITE, bug)
    edit(fixed.path / "test_billing.py", "nothing_lost=True", "nothing_lost=True, no_duplicates=True, catch_up_s=0")
    ran = fixed.pytest("--tb=short", "test_billing.py")
    assert re.findall(r"^E .*violated: (\S+)\nE +b'first' ", ran.stdout, re.MULTILINE) == [check], ran.stdout
    assert ran.stdout.count("\nE   violated: ") == 0, ran.stdout


@pytest.mark.jvm
def test_the_test_passes_on_kafka_4_with_sasl(fixed):
    edit(fixed.path / "test_billing.py", "nodes=1,", 'nodes=1, kafka_release="4.4.0", security="SASL_SSL",')

    passed(fixed.pytest("test_billing.py"), tests=1)


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_campaign_holds_and_finds_an_ignored_order(fixed):
    (command,) = (command for command in commands("kcontroller", PAGE) if "campaign" in command.words)
    ran = fixed.kcontroller(*command.words[1:])
    assert ran.returncode == 0, ran.stdout + ran.stderr

    edit(fixed.path / "billing.py", WRITE, f"        if order.offset() != 5:\n    {WRITE}")
    ran = fixed.kcontroller(*command.words[1:])
    assert ran.returncode == 1, ran.stdout + ran.stderr
    assert "lost 1 message" in ran.stdout, ran.stdout


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_the_campaign_holds_on_a_production_cluster(fixed):
    edit(fixed.path / "billing.py", ADDRESS, ADDRESS + LOGIN)
    campaign = fixed.path / "billing.toml"
    edit(campaign, "nodes = 1", 'nodes = 3\nsecurity = "SASL_SSL"')
    edit(campaign, "[[topics]]", "[[topics]]\nreplication_factor = 3")
    edit(campaign, "env.KAFKA", f"{LOGIN_VARIABLES}env.KAFKA")
    edit(campaign, '"reset:client"', '"kill"')
    edit(campaign, '"leader"', '"coordinator-of:billing"')

    passed(fixed.pytest("--kc-backend=kafka", "billing.toml"), tests=1)


@pytest.mark.slow
@pytest.mark.simulated
def test_the_command_for_ci_collects_the_test_the_drills_and_the_campaign(fixed):
    (save,) = (command for command in commands("kcontroller", PAGE) if "--save" in command.words)
    assert fixed.kcontroller(*save.words[1:]).returncode == 0
    *_, in_ci = commands("pytest", PAGE)

    ran = fixed.pytest(*in_ci.words[1:], "--collect-only", "-q")

    assert "17 tests collected" in ran.stdout, ran.stdout + ran.stderr


def test_the_pages_test_is_short():
    (test,) = (block for block in GUIDE if block.title == "test_billing.py")
    assert len(test.text.splitlines()) <= 25
