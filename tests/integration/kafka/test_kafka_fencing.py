"""`builtin:fencing` finds KAFKA-6082 in a release that has the bug, and shows the rejected write in one that does not."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.builtin import campaign_path
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.checking import accepted, terms
from kcontroller_chaos.history.read import Event, read_history
from pytest_kcontroller import KafkaReleases
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.zookeeper.session import BadVersionError
from tests.tools.backend_runs import PROGRAM
from tests.tools.programs import run_kcontroller

RUN = ("campaign", "run", "builtin:fencing")
FENCING, STATE = "no-stale-epoch-write", "/brokers/topics/late/partitions/0/state"


def run_on_kafka(out: Path, release: str, *, status: int) -> Path:
    command = [sys.executable, "-c", PROGRAM, *RUN, "--out", str(out), "--kafka-release", release]
    done = subprocess.run(command, capture_output=True, text=True, timeout=scaled(240), check=False)
    assert done.returncode == status and "4 of 4 faults applied" in done.stdout, done.stdout + done.stderr
    (run,) = out.glob("fencing/*")
    return run


def simulate(out: Path, *options: str, status: int, output: str = "4 of 4 faults applied") -> list[Path]:
    done = run_kcontroller(*RUN, "--out", out, "--backend", "sim", *options, timeout=scaled(120))
    assert done.returncode == status and output in done.stdout, done.stdout + done.stderr
    return sorted(out.glob("fencing/*"))


def deposed_transactions(run: Path) -> list[Event]:
    """Returns the transactions in ZooKeeper's log that the first controller sent in the second epoch."""
    history = read_history(run / "history")
    return [txn for txn, epoch, own in terms(history) if (own, epoch) == (1, 2) and txn.get("ops")]


def assert_write_was_accepted(run: Path) -> None:
    entries = json.loads((run / "verdicts.json").read_text())["invariants"]
    violated = {entry["name"]: entry["witness"] for entry in entries if entry["verdict"] == "violated"}
    assert list(violated) == [FENCING]
    (write,) = (txn for txn in deposed_transactions(run) if STATE in [op["path"] for op in accepted(txn)])
    assert (violated[FENCING]["zxid"], violated[FENCING]["path"]) == (hex(write["zxid"]), STATE)


def assert_write_was_rejected(run: Path) -> None:
    transactions = deposed_transactions(run)
    assert transactions[0]["ops"][0]["code"] == BadVersionError.code, "the epoch check is the first operation"
    assert not any(map(accepted, transactions))


@pytest.mark.exhaustive
def test_kafka_2_0_1_accepts_the_write(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("2.0.1")  # skips the test if the release is unavailable
    assert_write_was_accepted(run_on_kafka(tmp_path, "2.0.1", status=1))


@pytest.mark.exhaustive
def test_kafka_3_9_1_rejects_the_write(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")
    assert_write_was_rejected(run_on_kafka(tmp_path, "3.9.1", status=0))


@pytest.mark.simulated
def test_topic_is_created_after_the_delay_begins_in_either_planned_order(tmp_path: Path) -> None:
    topic_is_planned_first = set()
    for run in simulate(tmp_path, "--seeds", "1..4", status=0):
        assert_write_was_rejected(run)
        planned = [json.loads(line)["id"] for line in (run / "schedule.jsonl").read_text().splitlines()]
        topic_is_planned_first.add(planned.index("admin-0") < planned.index("old"))
    assert topic_is_planned_first == {True, False}


@pytest.mark.simulated
def test_mutant_accepts_the_write(tmp_path: Path) -> None:
    (run,) = simulate(tmp_path, "--mutant", "KAFKA-6082", status=1)
    assert_write_was_accepted(run)


@pytest.mark.simulated
def test_run_without_an_attempted_write_does_not_pass(tmp_path: Path) -> None:
    simulate(tmp_path, "--noop-fault", "latency", status=6, output="not injected: write-attempted")


@pytest.mark.simulated
def test_answered_rejects_a_fault_that_delays_no_write(tmp_path: Path) -> None:
    file = tmp_path / "c.toml"
    file.write_text(campaign_path("builtin:fencing").read_text().replace("answered:old", "answered:depose"))
    with pytest.raises(UsageError, match="`answered` needs a `hold` or `latency` fault, and 'depose' is neither"):
        load_campaign(file)
