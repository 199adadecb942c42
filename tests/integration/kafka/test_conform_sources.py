"""`kcontroller conform` on each source of Kafka-compatible nodes."""

import json
import subprocess

import pytest

from kcontroller_chaos.conformance import checking
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns import conform as conform_command
from tests.tools.kafka_sources import BUILTIN_COMMAND
from tests.tools.programs import run_kcontroller

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

TIMEOUT_S = 900


def check_conformance(source, directory, scenarios=("short-failover",)):
    """Returns the digests."""
    kind, _, value = source.partition(":")
    ran = run_kcontroller("conform", *scenarios, f"--{kind}={value}", "--json", cwd=directory, timeout=TIMEOUT_S)
    assert (ran.returncode, ran.stderr.splitlines()[-1:]) == (0, [f"equal: {len(scenarios)}"]), ran.stdout + ran.stderr
    assert list(directory.iterdir()) == []
    return json.loads(ran.stdout)["digests"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("scenario", ["short-failover", "short-moves"])
def test_a_release(kafka_release, tmp_path, scenario):
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    check_conformance("kafka:3.9.1", tmp_path, (scenario,))


@pytest.mark.exhaustive
def test_renamed_jars(fork_jars, tmp_path):
    jars = fork_jars.removeprefix("jars:") + "/libs"
    checksum = subprocess.check_output("export LC_ALL=C; sha256sum *.jar | sha256sum", shell=True, cwd=jars, text=True)
    assert check_conformance(fork_jars, tmp_path) == {fork_jars: f"sha256:{checksum.split()[0]}"}


@pytest.mark.exhaustive
def test_an_image(kafka_image, tmp_path):
    assert check_conformance(kafka_image, tmp_path)[kafka_image].startswith("sha256:")


@pytest.mark.exhaustive
def test_built_in_nodes_as_a_command(tmp_path):
    assert check_conformance(BUILTIN_COMMAND, tmp_path) == {}


@pytest.mark.exhaustive
def test_a_generated_scenario_is_saved_up_to_its_difference(tmp_path):
    arguments = ("--mutant", "KAFKA-1188", "--against", BUILTIN_COMMAND, "--seeds", "2", "--json")
    ran = run_kcontroller("conform", *arguments, cwd=tmp_path, timeout=TIMEOUT_S)
    document = json.loads(ran.stdout)
    (found,) = document["scenarios"]
    assert (ran.returncode, found["outcome"]) == (1, "differs"), ran.stderr
    assert (tmp_path / found["directory"] / "reference" / "logs").is_dir()
    assert "TopicChange" in document["coverage"]["reached"]["events"]
    assert "AllocateProducerIds" not in document["coverage"]["reached"]["events"]
    again = run_kcontroller("conform", "--scenarios", found["saved"], cwd=tmp_path)
    assert (again.returncode, f"equal in {found['compared']} steps" in again.stdout) == (0, True)


def test_an_equal_generated_scenario_is_saved_only_with_keep_all(tmp_path, monkeypatch, capsys):
    check_against = checking.check_against

    def against_itself(scenario, controller, _reference, out):
        return check_against(scenario, controller, controller, out)

    def conform(*options):
        arguments = ["--against", BUILTIN_COMMAND, "--seeds", "2", "--out", str(tmp_path), "--json"]
        assert main(["conform", *arguments, *options]) == 0
        (found,) = json.loads(capsys.readouterr().out)["scenarios"]
        return found

    monkeypatch.setattr(conform_command, "check_against", against_itself)  # in simulation, which is much faster
    assert conform()["outcome"] == "equal" and list(tmp_path.iterdir()) == []
    assert main(["conform", "--scenarios", conform("--keep-all")["saved"], "--out", str(tmp_path)]) == 0
