"""A campaign that asks for Apache Kafka's brokers gets them, unless a backend is chosen."""

import pytest

from kcontroller_chaos import backends, search
from kcontroller_chaos.search import RunSpec
from kcontroller_chaos.search.describe import run_command
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import NotOnThisBackend, UsageError

HEAD = """
campaign = { name = "four", duration_s = 2 }
topics = [{ name = "orders" }]
faults = [{ kind = "kill", target = "node:0", at_s = 0.5, duration_s = 1 }]
"""
RELEASE = f'{HEAD}cluster.kafka_release = "4.4.0"\n'
SECURE = f'{HEAD}cluster.security = "SASL_PLAINTEXT"\n'
SHRUNK_BY_2_1 = """# four seed 1, minimised by `kcontroller shrink`.
campaign = { name = "four", duration_s = 2 }
cluster.kafka_release = "3.9.1"
thresholds.faults_applied = 0
"""
IMPLIED = {
    "an earlier release's shrunk campaign": (SHRUNK_BY_2_1, "process"),
    "a shrunk campaign": (SHRUNK_BY_2_1.replace("2 }", '2, origin = "shrunk" }'), "kafka"),
    "release": (RELEASE, "kafka"),
    "security": (SECURE, "kafka"),
    "an option of vary": (f'{HEAD}[vary.g]\nusual = {{}}\nold.cluster.kafka_release = "2.8.2"', "kafka"),
    "plaintext": (f'{HEAD}cluster.security = "PLAINTEXT"', "process"),
    "a comment": (f'{HEAD}# kafka_release = "4.4.0"', "process"),
}
CONTROLLER_FAULT = RELEASE.replace("node:0", "controller")
"""The built-in nodes can run this, but Kafka 4 is refused before anything starts."""
REPORT_BACKENDS = """
from pytest_kcontroller.fixtures.cluster.backend_choice import chosen_by

def pytest_collection_finish(session):
    print("chosen:", *(chosen_by(item).get("backend", "option") for item in session.items))
"""
MARKED_TESTS = """
import pytest

pytestmark = pytest.mark.chaos("four.toml")

def test_implied(khistory): ...

@pytest.mark.kcontroller(backend="sim")
def test_chosen(khistory): ...
"""


@pytest.mark.parametrize(("text", "backend"), IMPLIED.values(), ids=IMPLIED)
def test_a_spec_takes_the_backend_that_its_campaign_implies(text, backend):
    spec = RunSpec(campaign=text)
    assert spec.backend == backends.first_supporting(spec.load_campaign()).name == backend


def test_the_release_of_a_spec_implies_the_backend_too():
    assert RunSpec(campaign=HEAD, kafka_release="3.9.1").backend == "kafka"


def test_the_command_of_a_run_on_built_in_nodes_keeps_them():
    assert "--backend process" in run_command(RunSpec(campaign=RELEASE, backend="process"))


@pytest.mark.parametrize("text", ["[", "cluster = 1", "vary = 1", "vary.g = 1", "vary.g.o = 1"])
def test_an_invalid_campaign_is_reported_when_it_is_loaded(text):
    spec = RunSpec(campaign=text)
    with pytest.raises(UsageError):
        spec.load_campaign()


@pytest.mark.parametrize("command", ["campaign run", "replay", "compare --b session_timeout_ms=9000"])
def test_a_command_checks_the_campaign_against_kafka(pytester, capsys, command):
    file = pytester.makefile(".toml", four=CONTROLLER_FAULT)
    assert main([*command.split(), str(file)]) == 2
    assert "which Kafka 4 does not have" in capsys.readouterr().err


def test_a_selector_on_kafkas_controller_is_refused_before_a_run_is_stored(pytester, capsys):
    text = RELEASE.replace("4.4.0", "3.9.1") + 'cluster.selectors.offline = "least-loaded"'
    assert main(["campaign", "run", str(pytester.makefile(".toml", four=text))]) == 2
    assert "do not support leader selectors" in capsys.readouterr().err
    assert not (pytester.path / "runs").exists()


def test_the_plan_is_that_of_a_run_on_kafka(pytester, capsys):
    assert main(["campaign", "plan", str(pytester.makefile(".toml", four=RELEASE))]) == 0
    assert "--backend kafka" in capsys.readouterr().out


def test_a_hunt_refuses_to_simulate_a_release(pytester, capsys):
    assert main(["hunt", str(pytester.makefile(".toml", four=RELEASE))]) == 2
    assert "--backend kafka" in capsys.readouterr().err
    with pytest.raises(NotOnThisBackend, match="hunts only run in simulation"):
        search.hunt(RunSpec(campaign=RELEASE), max_runs=1)


@pytest.mark.parametrize(
    ("options", "chosen"),
    [("", "kafka kafka sim"), ("-o kc_backend=sim", "kafka kafka sim"), ("--kc-backend=sim", "option option sim")],
)
def test_pytest_moves_the_campaign_unless_a_backend_is_chosen(pytester, options, chosen):
    pytester.makefile(".toml", four=RELEASE)
    pytester.makeconftest(REPORT_BACKENDS)
    pytester.makepyfile(test_marked=MARKED_TESTS)
    result = pytester.runpytest("--collect-only", "four.toml", "test_marked.py", *options.split())
    result.stdout.fnmatch_lines([f"*chosen: {chosen}"])
