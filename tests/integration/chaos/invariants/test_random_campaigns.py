"""Random campaigns use every key that `sim` supports, and hold on correct nodes."""

import tomllib
from collections.abc import Iterator
from pathlib import Path
from random import Random  # noqa: TID251 - seeded, and outside any run
from typing import Any

import pytest

from kcontroller_chaos.admin import ACTIONS
from kcontroller_chaos.campaign import keys
from kcontroller_chaos.catalogue import actions, placement
from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_chaos.znode_invariants import KINDS
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG
from tests.tools.false_alarms import problems, run_campaign
from tests.tools.random_campaigns import CATALOGUE, FAULTS, MAX_LAG_MS, MAX_SESSION_MS, Draft, on_built_in_nodes
from tests.tools.tiers import exhaustive_except_every

pytestmark = pytest.mark.simulated

COMMAND = CATALOGUE.workloads["command"].keys
NOT_DRAWN = {
    "sim runs no program of the user": {
        *(f"system.{name}" for name in keys.SYSTEM.names),
        *(f"thresholds.{limit.name}" for limit in LIMITS if limit.program),
        *("thresholds.max_respawns", "thresholds.max_unexplained_respawns"),
        "target workload",
        "campaign.restarts_wait",
        *(f"drills.{name}" for name in keys.DRILLS.names),
        *(f"drill.{name}" for name in keys.DRILL.names),
        *(f"command.{key.name}" for key in COMMAND),
        *("kind command", "kind no_lost_writes", "kind one_writer", "kind steps_down_within", "invariants.max_gap_s"),
        "kind healthy_after_healing",
        *(f"invariants.{name}" for name in ("command", "env", "directory", "id")),
    },
    "sim has no fault on ZooKeeper's servers": {"target zookeeper", "target server-of"},
    "every campaign states `max_records_lost`": {"campaign.default_loss_limit"},
    "the nodes would have bugs": {"cluster.kafka_compat"},
    "it concerns a user's plugin": {
        "cluster.strict_policies",
        "cluster.assignment_fallback",
        "cluster.plugin_defaults",
        "thresholds.choices_differed",
    },
    "the nodes do not read what a record contains": {"produce.value", "produce.key"},
    "it changes no run": {"thresholds.may_be_unused", "campaign.origin"},
    "it needs Kafka's brokers": {"cluster.controllers", "cluster.security", "target coordinator-of"},
    "random times reach the same moments": {
        "workload.when",
        "when converged",
        "produce.ready_s",
        "faults.spread_s",
        "campaign.delay_s",
        "campaign.allow_overlap",
    },
    "sim ignores it": {"cluster.kafka_release"},
    "Kafka's controller may be elected again": {"kind failover_within"},
}
"""The reason why each of these names is never drawn."""


def declared() -> Iterator[str]:
    for section in keys.sections(CATALOGUE):
        common = {"faults": placement.FAULT_KEYS, "workload": keys.WORKLOAD_KEYS}.get(section.name, section.keys)
        yield from (f"{section.name}.{key.name}" for key in common)
    owners = {name: on_built_in_nodes(fault) for name, fault in FAULTS.items()}
    owners |= {name: actions.keys_of(name) for name in ACTIONS}
    owners |= {name: workload.keys for name, workload in CATALOGUE.workloads.items()}
    yield from (f"kind {name}" for name in (*owners, *KINDS, "none"))
    yield from (f"{owner}.{key.name}" for owner in owners for key in owners[owner])
    yield from (f"target {target.partition(':')[0]}" for target in placement.TARGETS)
    yield from (f"when {trigger.partition(':')[0]}" for trigger in placement.TRIGGERS)
    yield from (f"setting {setting.name}" for setting in KAFKA_CONFIG)
    yield keys.VARY


def used(document: dict[str, Any]) -> Iterator[str]:
    yield from document
    yield from (f"setting {name}" for name in document["cluster"]["config"])
    for section, tables in document.items():
        for table in tables if isinstance(tables, list) else [tables]:
            owner = table.get("action") or ":".join(table[key] for key in ("kind", "mode") if key in table)
            yield f"kind {owner}"
            yield from (f"{prefix}.{key}" for key in table for prefix in (section, owner))
            yield from (f"{key} {table[key].partition(':')[0]}" for key in ("target", "when") if key in table)


@pytest.fixture(scope="module")
def documents() -> list[dict[str, Any]]:
    return [tomllib.loads(Draft(seed, Random(seed)).files()["campaign.toml"]) for seed in range(600)]


@pytest.mark.slow
def test_every_declared_name_is_drawn_or_has_a_reason(documents: list[dict[str, Any]]) -> None:
    drawn = {name for document in documents for name in used(document)}
    assert set(declared()) - drawn == set().union(*NOT_DRAWN.values())


@pytest.mark.parametrize("longest_ms", [MAX_SESSION_MS, MAX_LAG_MS])
def test_faults_are_shorter_and_longer_than_kafkas_timeouts(documents: list[dict[str, Any]], longest_ms: int) -> None:
    is_longer = {
        fault["duration_s"] * 1000 > longest_ms
        for document in documents
        for cluster in [document["cluster"]]
        if longest_ms in (cluster["session_timeout_ms"], cluster["config"]["replica.lag.time.max.ms"])
        for fault in document.get("faults", ())
        if "duration_s" in fault
    }
    assert is_longer == {False, True}


@pytest.mark.slow
@pytest.mark.parametrize("seed", exhaustive_except_every(3, range(1, 7)))
def test_a_random_campaign_holds(seed: int, tmp_path: Path) -> None:
    summary = run_campaign(seed, tmp_path)
    assert (summary.verdict, problems(summary)) == ("held", [])
