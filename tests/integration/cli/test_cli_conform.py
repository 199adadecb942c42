"""`kcontroller conform` and `ControllerContract` on the simulated controller."""

import json
import shutil
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from kcontroller_chaos.conformance import checking, describe
from kcontroller_chaos.conformance.checking import Controller, Outcome, check_against, check_recording, exit_status
from kcontroller_chaos.conformance.generator import generate
from kcontroller_chaos.conformance.recordings import DATA, NO_RESPONSE, Recording, read_recordings, save_recording
from kcontroller_chaos.conformance.scene import Scene
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire.messages import AlterPartitionRequest, ApiVersionsRequest
from tests.tools import schemas
from tests.tools.programs import run_in, run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())


def test_equal_recordings_leave_no_files_and_name_the_deliberate_differences(tmp_path):
    ran = run_kcontroller("conform", "short-moves", "9002", cwd=tmp_path)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "short-moves  equal in 7 steps\n" in ran.stdout
    assert "never had a leader is reassigned; not compared with the recording: t2-0 from step 8" in ran.stdout
    assert "request fields that are not compared: UpdateMetadataPartitionState.controller_epoch\n" in ran.stdout
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mutant", "name", "outcome"),
    [
        ("KAFKA-1188", "short-failover", "differs"),
        ("KAFKA-2300", "short-failover", "never settles"),
        exhaustive("KAFKA-2437", "rejections", "differs"),
        exhaustive("KAFKA-3143", "short-failover", "differs"),
        exhaustive("KAFKA-5083", "short-moves", "differs"),
        exhaustive("KAFKA-9212", "short-moves", "differs"),
        exhaustive("KAFKA-9672", "short-moves", "differs"),
    ],
)
def test_a_mutant_fails(mutant, name, outcome, tmp_path):
    ran = run_kcontroller("conform", name, "--mutant", mutant, "--json", cwd=tmp_path)
    schemas.validate(document := json.loads(ran.stdout), SCHEMA)
    (scenario,) = document["scenarios"]
    assert (ran.returncode, scenario["outcome"]) == (1, outcome)
    assert document["not_compared"] == ["UpdateMetadataPartitionState.controller_epoch"]


def test_both_sides_of_a_difference_are_next_to_each_other(tmp_path):
    ran = run_kcontroller("conform", "leaderless-moves", "--mutant", "KAFKA-5083", cwd=tmp_path)
    assert "| built-in with KAFKA-5083\n" in ran.stdout
    assert [row.split() for row in ran.stdout.splitlines() if row.startswith("    *")] == [
        ["*", "isr:", "[101]", "|", "isr:", "[]"]
    ]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["1003", "nothing"], "there is no recording 'nothing'"),
        (["--scenarios", "."], "no recorded scenarios"),
        (["--scenarios", "missing"], "cannot be read"),
        (["--mutant", "KAFKA-0"], "KAFKA-0"),
        (["--kafka", "4.0.0"], "has no ZooKeeper mode"),
        (["--seeds", "1..3"], "need --against"),
        (["1003", "--against", "3.9.1"], "generates its scenarios"),
        (["--against", "3.9.1", "--seeds", "x"], "--seeds"),
    ],
)
def test_bad_input_is_a_usage_error(arguments, message, tmp_path):
    ran = run_kcontroller("conform", *arguments, cwd=tmp_path)
    assert (ran.returncode, ran.stdout, list(tmp_path.iterdir())) == (2, "", [])
    assert message in ran.stderr


@pytest.mark.exhaustive
def test_a_controller_that_never_settles_is_a_result_of_its_own(tmp_path):
    (kafka,) = read_recordings(names=["short-moves"])
    restless = Recording(kafka.scenario, "fork", [kafka.log[0], kafka.log[1] | {"restless": True}])
    ran = run_kcontroller("conform", "--scenarios", save_recording(restless, tmp_path), cwd=tmp_path)
    assert ran.returncode == 1
    assert "short-moves  never settles (fork) at step 1: rack 103 b" in ran.stdout


@pytest.mark.parametrize("unstable", ["controller", "reference"])
def test_a_difference_that_does_not_recur_is_unknown(unstable, monkeypatch, tmp_path):
    """The unstable controller has a bug in its first play only."""
    play = Controller.play

    def simulated_play(self, scenario, directory, *rest, **named):
        mutant = "KAFKA-1188" if directory.name == unstable else None
        return play(Controller(mutant=mutant), scenario, directory, *rest, **named)

    monkeypatch.setattr(checking.Controller, "play", simulated_play)
    (kafka,) = read_recordings(names=["short-failover"])
    result = check_against(kafka.scenario, Controller(source="jars:a"), Controller(source="jars:b"), tmp_path)
    assert (result.outcome, result.unstable) == (Outcome.UNKNOWN, "jars:a" if unstable == "controller" else "jars:b")
    assert exit_status([result, replace(result, outcome=Outcome.EQUAL)]) == 4


def check_edited(recording, edit, monkeypatch, tmp_path):
    """Checks a controller whose log is the recording's after `edit(log, is_second_play)`."""
    play = Controller.play

    def edited_play(self, scenario, directory, *rest):
        if self.simulated:
            return play(self, scenario, directory, *rest)
        edit(log := deepcopy(recording.log), directory.name.endswith("again"))
        return log

    monkeypatch.setattr(checking.Controller, "play", edited_play)
    result = check_recording(recording, Controller(source="jars:a"), tmp_path)
    return "\n".join([describe.headline(result), *describe.detail_lines(result)])


@pytest.mark.parametrize(("step", "outcome"), [(8, "differs"), (9, "unknown")])
def test_a_third_behaviour_is_unknown_only_in_a_deliberate_difference(step, outcome, monkeypatch, tmp_path):
    (kafka,) = read_recordings(names=["cancellations"])
    text = check_edited(kafka, lambda log, _: log[step]["cache"]["101"]["t0-0"].update(le=99), monkeypatch, tmp_path)
    assert text.startswith(f"{outcome} at step {step}")
    assert ("matches neither" in text) == (outcome == "unknown")


@pytest.mark.parametrize(("second", "outcome"), [(3, "differs"), (2, "unknown")])
def test_a_difference_must_recur_at_the_same_step(second, outcome, monkeypatch, tmp_path):
    (kafka,) = read_recordings(names=["short-moves"])
    text = check_edited(kafka, lambda log, again: log[second if again else 3]["got"].clear(), monkeypatch, tmp_path)
    assert text.startswith(f"{outcome} at step 3")


@pytest.mark.parametrize(("response", "outcome"), [(NO_RESPONSE, "unknown"), (None, "differs")])
def test_a_request_that_neither_controller_responds_to_is_unknown(response, outcome, monkeypatch, tmp_path):
    (kafka,) = read_recordings(names=["short-moves"])
    kafka.log[5]["ans"] = NO_RESPONSE
    text = check_edited(kafka, lambda log, _: log[5].update(ans=response), monkeypatch, tmp_path)
    assert text.startswith(f"{outcome} at step 5: alter")


@pytest.mark.parametrize(("advertised", "outcome"), [(0, "equal"), (1, "differs")])
def test_alter_partition_falls_back_only_to_an_advertised_version(advertised, outcome, monkeypatch, tmp_path):
    request = Scene.request

    async def without_version_1(self, message, version=3):
        if isinstance(message, ApiVersionsRequest):
            api = SimpleNamespace(api_key=AlterPartitionRequest.API_KEY, max_version=advertised)
            return SimpleNamespace(api_keys=[api])
        if isinstance(message, AlterPartitionRequest) and version == 1:
            raise ConnectionClosedError
        return await request(self, message, version)

    monkeypatch.setattr(Scene, "request", without_version_1)
    (kafka,) = read_recordings(names=["short-moves"])
    assert check_recording(kafka, Controller(), tmp_path).outcome == outcome


@pytest.mark.exhaustive
def test_a_generated_difference_recurs_from_its_recording(tmp_path):
    mutant = Controller(mutant="KAFKA-1188")
    found = check_against(generate(1), mutant, Controller(), tmp_path)
    assert found.outcome is Outcome.DIFFERS
    (saved,) = read_recordings(save_recording(found.recording.up_to(found.comparison.steps - 1), tmp_path))
    assert check_recording(saved, mutant, tmp_path).comparison.differences == found.comparison.differences
    assert check_recording(saved, Controller(), tmp_path).outcome is Outcome.EQUAL


def test_the_contract_has_one_item_for_each_recording(pytester):
    shutil.copy(DATA / "short-failover.json.gz", pytester.mkdir("recorded"))
    (kafka,) = read_recordings(names=["short-moves"])
    kafka.log[3]["ans"] = ["move", 0, [["t0", 0, 85]]]
    save_recording(kafka, pytester.path / "recorded")
    pytester.makepyfile("""
        from pytest_kcontroller.testing import ControllerContract

        class TestOurs(ControllerContract):
            controller = None
            scenarios = "recorded"

        class TestWithoutController(ControllerContract):
            names = [1003]
    """)
    result = run_in(pytester, "-v")
    result.assert_outcomes(passed=1, failed=2)
    result.stdout.fnmatch_lines(
        ["*test_conforms?short-failover? PASSED*", "differs at step 3: cancel *", "*error: 85*"]
    )
    result.stdout.fnmatch_lines(["TestWithoutController needs a text such as*"])
