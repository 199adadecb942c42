"""Services that print no steps get the right verdict. tests/data/services/README.md describes them."""

import asyncio
import json
import shutil
from pathlib import Path

import pytest

from pytest_kcontroller.infra.jvm.downloads import Download, download_cache
from pytest_kcontroller.infra.kafka import JARS_VARIABLE
from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.jvm

SERVICES = Path(__file__).parents[2] / "data" / "services"
RELEASE = "4.4.0"
EXIT_STATUS = {"held": 0, "violated": 1}
ARRIVAL = "expected-messages-arrive"


@pytest.fixture(autouse=True)
def release(kafka_release):
    return kafka_release(RELEASE)  # skips the test if the release is unavailable


def copy_campaign(service: str, directory: Path, name: str = "campaign.toml") -> Path:
    shutil.copytree(SERVICES / service, directory, dirs_exist_ok=True)
    return directory / name


def assert_verdict(campaign: Path, invariant: str, expected: str) -> None:
    """Runs the campaign. Both the run and `invariant` must have the verdict `expected`."""
    done = run_kcontroller("campaign", "run", campaign.name, cwd=campaign.parent, timeout=scaled(280))

    output = done.stdout + done.stderr
    assert done.returncode == EXIT_STATUS[expected], output
    (verdicts_file,) = campaign.parent.glob("runs/*/*/verdicts.json")
    invariants = json.loads(verdicts_file.read_text())["invariants"]
    verdicts = {entry["name"]: entry["verdict"] for entry in invariants}
    assert verdicts[invariant] == expected, output


def test_a_silent_service_holds_through_its_own_kill(tmp_path):
    assert_verdict(copy_campaign("sqlite-sink", tmp_path, "own-kill.toml"), ARRIVAL, "held")


@pytest.mark.exhaustive
@pytest.mark.parametrize("service", ["copies", "pipeline", "sqlite-sink", "transactional"])
def test_a_correct_consumer_holds(service, tmp_path):
    assert_verdict(copy_campaign(service, tmp_path), ARRIVAL, "held")


@pytest.mark.exhaustive
def test_a_consumer_that_commits_first_is_violated(tmp_path):
    campaign = copy_campaign("sqlite-sink", tmp_path)
    campaign.write_text(campaign.read_text().replace("ledger.py correct", "ledger.py commit-first"))

    assert_verdict(campaign, ARRIVAL, "violated")


@pytest.mark.exhaustive
def test_an_http_service_that_produces_holds(tmp_path):
    assert_verdict(copy_campaign("http", tmp_path), "producers-recover", "held")


@pytest.mark.exhaustive
def test_kafka_connect_holds(release, tmp_path):
    artifacts = (f"org.apache.kafka:connect-file:{RELEASE}",)
    connector = Download(
        program="connect-file", version=RELEASE, artifacts=artifacts, cache=download_cache(), variable=JARS_VARIABLE
    )
    (tmp_path / "connector").symlink_to(asyncio.run(connector.fetch()))
    (tmp_path / "kafka").symlink_to(release.jars)  # a release's jars include Connect's runtime

    assert_verdict(copy_campaign("connect", tmp_path), ARRIVAL, "held")
