"""Reads a recorded metadata log of Kafka 4.4.0, in which leaders were killed, paused and stopped, in that order."""

import json
import shutil
from pathlib import Path

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.history.kraft import Restatement
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.kafka.metadata_log import SEGMENTS, MetadataLog
from pytest_kcontroller.infra.kafka.metadata_records import UNKNOWN, decode
from pytest_kcontroller.zookeeper.znodes import parse_state_path
from tests.tools.recorded_runs import unpack

LOG = Path(__file__).parents[2] / "data" / "kraft_log"
LOGGED_BY_BROKERS = [
    ("orders-0", 0, 0, 0, [0, 2, 1]),
    ("orders-0", 0, 2, 5, [0, 1]),
    ("orders-0", 2, 1, 1, [2, 1]),
    ("orders-1", 0, 1, 3, [0, 2]),
    ("orders-1", 1, 0, 0, [1, 0, 2]),
    ("orders-2", 1, 1, 5, [0, 1]),
    ("orders-2", 2, 0, 0, [2, 1, 0]),
]
"""The partition, leader, leader epoch, partition epoch and ISR with which each broker logged that it began to lead."""


def restated():
    restatement = Restatement()
    return [txn for batch in MetadataLog(LOG).poll() for txn in restatement.apply(*batch)]


def test_the_states_are_those_that_the_brokers_logged():
    states = []
    for op in (op for txn in restated() for op in txn.ops):
        if (partition := parse_state_path(op.path)) is not None:
            state = json.loads(op.data)
            states.append((str(partition), state["leader"], state["leader_epoch"], op.version, state["isr"]))
    assert [state for state in LOGGED_BY_BROKERS if state not in states] == []


def test_only_the_stopped_broker_closes_its_session():
    assert [bool(txn.cxid) for txn in restated() if txn.type == "close-session"] == [False, False, True]


def test_the_zxids_grow():
    zxids = [txn.zxid for txn in restated()]
    assert zxids == sorted(set(zxids))


def copy_of_segment(directory):
    shutil.copytree(LOG, directory, dirs_exist_ok=True)
    (segment,) = directory.glob(SEGMENTS)
    return segment, segment.read_bytes()


def test_a_batch_is_read_once_it_is_complete(tmp_path):
    segment, data = copy_of_segment(tmp_path)
    log = MetadataLog(tmp_path)
    batches = []
    for size in (*range(0, len(data), 997), len(data)):
        segment.write_bytes(data[:size])
        batches += log.poll()
    assert batches == MetadataLog(LOG).poll()


def test_a_damaged_log_is_reported(tmp_path):
    segment, data = copy_of_segment(tmp_path)
    segment.write_bytes(data.replace(b"orders", b"ORDERS"))
    with pytest.raises(EnvironmentFailure, match="the metadata log is damaged"):
        MetadataLog(tmp_path).poll()


@pytest.mark.parametrize(("api_key", "version"), [(5, 9), (25, 0), (99, 0)], ids=["newer", "abort", "new type"])
def test_a_record_that_may_matter_is_not_skipped(api_key, version):
    assert decode(bytes([1, api_key, version])) == {"type": UNKNOWN, "api_key": api_key, "version": version}


@pytest.mark.parametrize(
    ("name", "cause"),
    [("kraft-wiped-replica", "last-replica-lost-data"), ("kraft-unclean-election", "unclean-election")],
)
def test_a_loss_has_its_cause(tmp_path, name, cause):
    verdicts = evaluate_run(unpack(f"applications/{name}", tmp_path))
    assert list(verdicts["records"]["lost_by_cause"]) == [cause]
    for document in ("verdicts.json", "timeline.json"):
        assert "zookeeper" not in (tmp_path / document).read_text().lower()


def test_a_record_that_is_not_understood_makes_the_run_unknown(tmp_path):
    file = unpack("applications/kraft-wiped-replica", tmp_path) / "history" / "kraft.jsonl"
    *lines, last = file.read_text().splitlines()
    batch = json.loads(last)
    batch["records"].append({"offset": 9999, "type": UNKNOWN, "api_key": 99, "version": 0})
    file.write_text("".join(f"{line}\n" for line in (*lines, json.dumps(batch))))

    verdicts = evaluate_run(tmp_path)
    assert verdicts["overall"] == "unknown"
    assert "a record of type 99 in version 0 at offset 9999" in verdicts["parts"]["invariants"]["detail"]
