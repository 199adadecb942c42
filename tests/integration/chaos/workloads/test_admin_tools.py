"""The admin actions that send requests or imitate older tools, on a simulated cluster."""

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.checking import writes
from kcontroller_chaos.history.read import History, read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec

pytestmark = pytest.mark.simulated


def run(out: Path, *actions: dict[str, Any], faults: tuple[dict[str, Any], ...] = ()) -> tuple[History, list[str]]:
    """Runs one action per second, and checks that the run holds. Returns its history and each action's outcome."""
    document = {
        "campaign": {"name": "tools", "duration_s": len(actions) + 2},
        "cluster": {"session_timeout_ms": 500},
        "topics": [{"name": "orders", "replicas": [[0, 1]]}],
        "workload": [{"kind": "admin", "at_s": at_s, **action} for at_s, action in enumerate(actions, start=1)],
        "faults": list(faults),
    }
    (summary,) = InProcessExecutor().run(
        [RunSpec(campaign="\n".join(document_lines(document)), backend="sim", out=out)]
    )
    assert summary.verdict == "held", summary.violated
    assert summary.directory is not None
    history = read_history(summary.directory / "history")
    return history, [
        event["kind"].removeprefix("admin.") for event in history.of("admin.ok", "admin.fail", "admin.info")
    ]


def replicas(history: History) -> dict[str, list[int]]:
    assert history.tree is not None
    return {f"{one['topic']}-{one['partition']}": one["replicas"] for one in history.tree["partitions"]}


def written(history: History, prefix: str) -> list[Any]:
    return [json.loads(write.data) for write in writes(history) if write.path.startswith(prefix) and write.data]


def test_requests_change_topics_and_report_rejections(tmp_path: Path) -> None:
    history, outcomes = run(
        tmp_path,
        {"action": "request_create_topic", "topic": "new"},
        {"action": "request_add_partitions", "topic": "new"},
        {"action": "request_set_config", "topic": "new", "setting": "retention.ms", "value": "5"},
        {"action": "request_elect_preferred"},
        {"action": "request_list_reassignments"},
        {"action": "request_delete_topic", "topic": "orders"},
        {"action": "request_create_topic", "topic": "new"},
    )
    assert outcomes == ["ok"] * 6 + ["fail"]
    assert list(replicas(history)) == ["new-0", "new-1"]
    assert written(history, "/config/topics/new")[-1]["config"] == {"retention.ms": "5"}


def test_old_formats_are_written_and_the_controller_keeps_the_topic_id(tmp_path: Path) -> None:
    history, outcomes = run(
        tmp_path,
        {"action": "legacy_add_partitions", "topic": "orders"},
        {"action": "legacy_create_topic", "topic": "old", "replicas": [2, 99], "version": 2, "config_znode": False},
        {"action": "legacy_set_config", "topic": "orders", "setting": "retention.ms", "value": "5"},
    )
    assert outcomes == ["ok"] * 3
    assert replicas(history) == {"old-0": [2, 99], "orders-0": [0, 1], "orders-1": [1, 0]}
    created, rewritten, restored = (one for one in written(history, "/brokers/topics/orders") if "partitions" in one)
    assert rewritten == {"version": 1, "partitions": {"0": [0, 1], "1": [1, 0]}}
    assert restored["topic_id"] == created["topic_id"]
    assert not written(history, "/config/topics/old")
    assert written(history, "/config/changes/") == [{"version": 1, "entity_type": "topics", "entity_name": "orders"}]


def test_the_controller_clears_requests_for_what_does_not_exist(tmp_path: Path) -> None:
    history, outcomes = run(
        tmp_path,
        {"action": "legacy_delete_topic", "topic": "unknown"},
        {"action": "legacy_elect_preferred", "topic": "orders", "partition": 7},
        {"action": "legacy_reassign", "topic": "unknown", "replicas": [1]},
        {"action": "legacy_reassign", "topic": "orders"},
        {"action": "legacy_notify_isr_change", "topic": "orders"},
        {"action": "withdraw_request", "request": "election"},
    )
    assert outcomes == ["ok"] * 5 + ["fail"]
    assert replicas(history) == {"orders-0": [0, 1]}
    assert sum(write.type == "delete" and write.own is not None for write in writes(history)) == 5


def test_a_pending_plan_can_be_overwritten_and_withdrawn(tmp_path: Path) -> None:
    move = {"action": "legacy_reassign", "topic": "orders"}
    history, outcomes = run(
        tmp_path,
        move | {"replicas": [0, 2]},
        move | {"replicas": [1, 2]},
        move | {"replicas": [1, 2], "overwrite": True},
        {"action": "withdraw_request", "request": "reassignment"},
        faults=({"kind": "kill", "target": "node:2", "at_s": 0, "duration_s": 5},),
    )
    assert outcomes == ["ok", "fail", "ok", "ok"]
    assert replicas(history) == {"orders-0": [1, 2]}, "the topic znode still records the reassignment"
