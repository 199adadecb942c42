"""The commands of the page "Change a real cluster" are safe on a cluster that is busy, changing or partly down."""

from __future__ import annotations

import json
import re
import shutil

import pytest

from tests.tools.plan_page import (
    DEMOTED,
    DRAINED,
    THROTTLED,
    UNTHROTTLED,
    Operator,
    commands,
    partitions,
    printed_commands,
)
from tests.tools.required import skip_or_fail
from tests.tools.waiting import wait_until

RACKS = {1001: "a", 1002: "b", 1003: "a", DRAINED: "b"}
CONFIG = {
    "auto.leader.rebalance.enable": "false",  # only the page's elections move leaders
    "replica.fetch.max.bytes": "16384",  # a throttle lets a whole fetch pass, about every 11 s
}
pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.kcontroller(
        backend="kafka", kafka_release="3.9.1", nodes=list(RACKS), racks=RACKS, session_timeout_ms=18000, config=CONFIG
    ),
]

DRAIN = commands("Plan the moves")[0].replace("1001-1005", "1001-1003")
(DEMOTE,) = commands("Order the replicas for a selector")
ORDERS = {0: [1001, DRAINED], 1: [DRAINED, 1003], 2: [1003, 1002], 3: [1001, 1002]}
SLOW_BYTES_PER_S = 1000


@pytest.fixture
def cluster(shared_kafka_release, kcluster_module):
    """The shared cluster, with `orders` as its only topic."""
    kcluster_module.wait_until_converged()
    for topic in sorted({one["topic"] for one in kcluster_module.describe()["partitions"]}):
        kcluster_module.delete_topic(topic)
    kcluster_module.create_topic("orders", assignment=ORDERS)
    kcluster_module.wait_until_converged()
    return kcluster_module


@pytest.fixture
def operator(cluster, shared_kafka_release, tmp_path):
    return Operator(cluster, shared_kafka_release("3.9.1"), tmp_path)


def replicas(cluster, topic="orders"):
    return partitions(cluster, topic, "replicas")


def first_replicas(cluster, topic="orders"):
    return {number: brokers[0] for number, brokers in replicas(cluster, topic).items()}


def assert_drained(cluster, topic="orders", factor=2):
    for brokers in replicas(cluster, topic).values():
        assert DRAINED not in brokers and len(brokers) == factor


def throttles(operator):
    """Returns the throttle settings of all brokers and topics, as sorted strings `KEY=VALUE`."""
    describe = "kafka-configs.sh --bootstrap-server $BOOTSTRAP --describe --entity-type"
    shown = operator.run(f"{describe} brokers && {describe} topics")
    return sorted(re.findall(r"(?m)^ +(\w+\.replication\.throttled\.\S+)", shown))


def start_slow_drain(cluster, operator):
    """Starts plan.json, and returns its `--execute` command. orders-1 then needs many minutes."""
    cluster.produce("orders", ["x" * 10_000] * 200, partition=1)
    operator.plan(DRAIN, "plan.json")
    summary = operator.check_fit(DRAIN, "plan.json")
    assert printed_commands(summary)[:2] == commands(THROTTLED)[:2]
    execute = re.sub(r"--throttle \d+", f"--throttle {SLOW_BYTES_PER_S}", commands(THROTTLED)[0])
    assert "Successfully started" in operator.run(execute)
    assert "orders-1 is still in progress" in operator.run(commands(THROTTLED)[1])
    return execute


def test_a_demotion_after_a_drain_leaves_the_drained_broker_empty(cluster, operator):
    start_slow_drain(cluster, operator)
    assert "Successfully started" in operator.run(commands(THROTTLED)[2])  # raises the throttle
    operator.finish("plan.json", THROTTLED)
    operator.count_drained_replicas(expected=0)
    drained = replicas(cluster)

    operator.carry_out(DEMOTE, "order.json", UNTHROTTLED)

    assert_drained(cluster)
    assert {n: set(brokers) for n, brokers in replicas(cluster).items()} == {n: set(drained[n]) for n in drained}
    assert partitions(cluster, "orders", "leader") == first_replicas(cluster)
    assert DEMOTED not in first_replicas(cluster).values()
    assert len(cluster.consume("orders", partition=1)) == 200
    assert throttles(operator) == []


def test_a_change_after_the_export_stops_the_plan_or_fails_the_last_check(cluster, operator):
    cluster.create_topic("audit", assignment={0: [DRAINED]})
    cluster.wait_until_converged()
    operator.plan(DRAIN, "stale.json")
    cluster.reassign("audit", 0, [DRAINED, 1001, 1003])
    cluster.wait_until_converged()
    operator.check_fit(DRAIN, "stale.json", fits=False)

    operator.plan(DRAIN, "plan.json")
    operator.check_fit(DRAIN, "plan.json")
    cluster.create_topic("newest", assignment={0: [DRAINED, 1001]})  # too late for the comparison
    operator.execute("plan.json", THROTTLED)
    operator.finish("plan.json", THROTTLED)
    operator.count_drained_replicas(expected=1)

    operator.carry_out(DRAIN, "rest.json", THROTTLED)
    operator.count_drained_replicas(expected=0)
    assert_drained(cluster)
    assert_drained(cluster, "audit", factor=3)
    assert_drained(cluster, "newest")


def test_a_dead_broker_is_drained_without_a_throttle(cluster, operator):
    cluster.produce("orders", ["x"] * 10, partition=1)
    cluster.kill(DRAINED, end_session=True)
    cluster.wait_until_converged()
    reject = "Unknown broker id 1006"

    summary = operator.plan(f"{DEMOTE} --racks {DRAINED}=b", "order.json")  # the export lacks a dead broker's rack
    assert "down" in summary and "--execute" not in summary and printed_commands(summary) == []
    assert reject in operator.run(commands(UNTHROTTLED, "order.json")[0])
    assert replicas(cluster) == ORDERS

    summary = operator.carry_out(DRAIN, "plan.json", UNTHROTTLED)
    assert "down" in summary
    operator.count_drained_replicas(expected=0)
    assert_drained(cluster)
    drained = replicas(cluster)
    assert all(len(isr) == 2 for isr in partitions(cluster, "orders", "isr").values())
    assert partitions(cluster, "orders", "leader") == first_replicas(cluster)
    assert len(cluster.consume("orders", partition=1)) == 10

    operator.extract_rollback("plan.json")
    assert reject in operator.run(commands(THROTTLED, "rollback.json")[0])
    assert replicas(cluster) == drained
    assert throttles(operator) == []

    # This also serves the next test: the broker still has its old logs, which would block a new topic of the same name.
    cluster.restart(DRAINED)
    cluster.wait_until_converged()
    operator.execute("rollback.json", THROTTLED)
    operator.finish("rollback.json", THROTTLED)
    assert replicas(cluster) == ORDERS
    assert partitions(cluster, "orders", "leader") == first_replicas(cluster)


def test_a_rollback_during_a_throttled_move_restores_replicas_and_leaders(cluster, operator):
    execute = start_slow_drain(cluster, operator)
    wait_until(lambda: DRAINED not in replicas(cluster)[0], "the move of the empty partition")
    assert "Cannot execute because there is an existing partition assignment" in operator.run(execute)
    faster = re.sub(r"--throttle \d+", f"--throttle {2 * SLOW_BYTES_PER_S}", commands(THROTTLED)[2])
    assert "Successfully started" in operator.run(faster)
    log = (operator.directory / "plan.json.log").read_text()
    first, second = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    assert first != second

    assert "Successfully cancelled partition reassignment for: orders-1" in operator.run(commands("Roll back")[0])
    cluster.wait_until_converged()
    assert DRAINED not in replicas(cluster)[0] and set(replicas(cluster)[1]) == set(ORDERS[1])
    operator.extract_rollback("plan.json")
    operator.execute("rollback.json", THROTTLED)
    operator.finish("rollback.json", THROTTLED)

    assert replicas(cluster) == ORDERS
    assert partitions(cluster, "orders", "leader") == first_replicas(cluster)
    assert len(cluster.consume("orders", partition=1)) == 200
    assert throttles(operator) == []


def test_a_demotion_keeps_an_existing_throttle_and_other_leaders(cluster, operator):
    cluster.create_topic("clicks", assignment={0: [DEMOTED, 1002]})
    cluster.reassign("clicks", 0, [1002, DEMOTED])  # the demoted broker still leads, and the plan omits this topic
    alter = "kafka-configs.sh --bootstrap-server $BOOTSTRAP --alter"
    rate, throttled = "follower.replication.throttled.rate", "follower.replication.throttled.replicas"
    operator.run(f"{alter} --broker {DEMOTED} --add-config {rate}=1000000")
    operator.run(f"{alter} --topic orders --add-config {throttled}=0:{DEMOTED}")

    summary = operator.carry_out(DEMOTE, "plan.json", UNTHROTTLED)

    assert throttles(operator) == [f"{rate}=1000000", f"{throttled}=0:{DEMOTED}"]
    assert partitions(cluster, "orders", "leader") == {0: DRAINED, 1: DRAINED, 2: 1003, 3: 1002}
    assert cluster.leader("clicks") == DEMOTED
    assert "--all-topic-partitions" in summary
    operator.run(commands("Elect the leaders")[1])
    assert cluster.leader("clicks") == 1002
    operator.run(f"{alter} --broker {DEMOTED} --delete-config {rate}")


def test_a_plan_is_executed_in_parts(cluster, operator):
    if shutil.which("jq") is None:
        skip_or_fail("jq", "jq is not installed (Debian: jq)")
    for number, left in ((1, 1), (2, 0)):
        plan, part = f"plan-{number}.json", f"part-{number}.json"
        operator.plan(DRAIN, plan)
        (cut,) = commands("Execute a large plan in parts", plan)
        operator.run(cut.replace(":50", ":1").replace("part-1.json", part))
        operator.execute(part, THROTTLED)
        operator.finish(part, THROTTLED)
        operator.count_drained_replicas(expected=left)
    assert "the plan is empty" in operator.plan(DRAIN, "plan-3.json")
    assert_drained(cluster)
