"""The commands of the page "Change a real cluster" are safe on a cluster that is busy, changing or partly down."""

import json
import re
import shutil

import pytest

from tests.tools import kraft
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
KRAFT_CONFIG = {"unclean.leader.election.interval.ms": "1000"}
pytestmark = [
    pytest.mark.exhaustive,
    # A KRaft broker that a test restarts belongs to the module's cluster, which stops it.
    pytest.mark.filterwarnings("ignore:.* leaked. process .*kafka.Kafka:pytest_kcontroller.errors.LeakWarning"),
    pytest.mark.kcontroller(
        backend="kafka", kafka_release="3.9.1", nodes=list(RACKS), racks=RACKS, session_timeout_ms=18000, config=CONFIG
    ),
]

DRAIN = commands("Plan the moves")[0].replace("1001-1005", "1001-1003")
(DEMOTE,) = commands("Order the replicas for a selector")
ORDERS = {0: [1001, DRAINED], 1: [DRAINED, 1003], 2: [1003, 1002], 3: [1001, 1002]}
SLOW_BYTES_PER_S = 1000


@pytest.fixture(scope="module", params=["zookeeper", "kraft"])
def mode(request):
    return request.param


@pytest.fixture(scope="module")
def kraft_cluster(tmp_path_factory):
    with kraft.running_cluster(tmp_path_factory.mktemp("kraft"), RACKS, CONFIG | KRAFT_CONFIG) as running:
        yield running


@pytest.fixture
def cluster(mode, shared_kafka_release, request):
    """The shared cluster of this mode, with `orders` as its only topic."""
    shared = request.getfixturevalue("kraft_cluster" if mode == "kraft" else "kcluster_module")
    shared.wait_until_converged()
    for topic in sorted({one["topic"] for one in shared.describe()["partitions"]}):
        shared.delete_topic(topic)
    shared.create_topic("orders", assignment=ORDERS)
    shared.wait_until_converged()
    return shared


@pytest.fixture
def operator(mode, cluster, shared_kafka_release, tmp_path):
    return Operator(cluster, cluster.release if mode == "kraft" else shared_kafka_release("3.9.1"), tmp_path)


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
    operator.run(execute)
    assert "orders-1 is still in progress" in operator.run(commands(THROTTLED)[1])
    return execute


def slow_target(cluster):
    """Returns the broker that is copying orders-1."""
    (target,) = set(replicas(cluster)[1]) - set(ORDERS[1])
    return target


def complete_empty_move(cluster, operator):
    """Takes orders-0 out of the throttle, all of which orders-1 can use up, and waits until it has moved."""
    only_slow = f"follower.replication.throttled.replicas=1:{slow_target(cluster)}"
    operator.run(f"kafka-configs.sh --bootstrap-server $BOOTSTRAP --alter --topic orders --add-config {only_slow}")
    wait_until(lambda: DRAINED not in replicas(cluster)[0], "the move of the empty partition")


def test_a_demotion_after_a_drain_leaves_the_drained_broker_empty(cluster, operator):
    start_slow_drain(cluster, operator)
    assert "shows reassignments in progress" in operator.plan(DEMOTE, "order.json", status=2)
    operator.run(commands(THROTTLED)[2])  # raises the throttle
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

    with_rack = f"{DEMOTE} --racks {DRAINED}=b"  # the export lacks a dead broker's rack
    refusal = operator.plan(with_rack, "order.json", status=2)
    assert f"broker {DRAINED} is down" in refusal and printed_commands(refusal) == []
    assert not (operator.directory / "order.json").exists()
    by_hand = {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [DRAINED, 1001]}]}
    (operator.directory / "order.json").write_text(json.dumps(by_hand))
    assert reject in operator.run(commands(UNTHROTTLED, "order.json")[0], status=1)
    assert replicas(cluster) == ORDERS

    summary = operator.carry_out(DRAIN, "plan.json", UNTHROTTLED)
    assert "down" in summary
    operator.count_drained_replicas(expected=0)
    assert_drained(cluster)
    drained = replicas(cluster)
    assert all(len(isr) == 2 for isr in partitions(cluster, "orders", "isr").values())
    assert partitions(cluster, "orders", "leader") == first_replicas(cluster)
    assert len(cluster.consume("orders", partition=1)) == 10

    rollback = operator.extract_rollback("plan.json")
    assert reject in operator.run(commands(THROTTLED, rollback)[0], status=1)
    assert replicas(cluster) == drained
    assert throttles(operator) == []

    # This also serves the next test: the broker still has its old logs, which would block a new topic of the same name.
    cluster.restart(DRAINED)
    cluster.wait_until_converged()
    operator.execute(rollback, THROTTLED)
    operator.finish(rollback, THROTTLED)
    assert replicas(cluster) == ORDERS
    assert partitions(cluster, "orders", "leader") == first_replicas(cluster)


def test_a_rollback_during_a_throttled_move_restores_replicas_and_leaders(cluster, operator):
    execute = start_slow_drain(cluster, operator)
    complete_empty_move(cluster, operator)
    assert "Cannot execute because there is an existing partition assignment" in operator.run(execute, status=1)
    faster = re.sub(r"--throttle \d+", f"--throttle {2 * SLOW_BYTES_PER_S}", commands(THROTTLED)[2])
    operator.run(faster)
    log = (operator.directory / "plan.json.log").read_text()
    first, second = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    assert first != second

    assert "Successfully cancelled partition reassignment for: orders-1" in operator.run(commands("Roll back")[0])
    cluster.wait_until_converged()
    assert DRAINED not in replicas(cluster)[0] and set(replicas(cluster)[1]) == set(ORDERS[1])
    rollback = operator.extract_rollback("plan.json")
    operator.execute(rollback, THROTTLED)
    operator.finish(rollback, THROTTLED)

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
        plan = f"plan-{number}.json"
        operator.plan(DRAIN, plan)
        (cut,) = commands("Execute a large plan in parts", plan)
        part = cut.split()[-1]
        operator.run(cut.replace(":50", ":1"))
        operator.execute(part, THROTTLED)
        operator.finish(part, THROTTLED)
        operator.count_drained_replicas(expected=left)
    (operator.directory / "plan-1.json").unlink()
    assert "plan-1.json.part.log: already exists" in operator.run(DRAIN.replace("fewest.json", "plan-1.json"), status=2)
    assert "the plan is empty" in operator.plan(DRAIN, "plan-3.json")
    assert_drained(cluster)

    rollback = operator.extract_rollback(part)
    operator.execute(rollback, THROTTLED)
    operator.finish(rollback, THROTTLED)
    assert replicas(cluster)[1] == ORDERS[1] and DRAINED not in replicas(cluster)[0], "only the last part is undone"


def test_an_offline_partition_keeps_its_records_until_its_broker_returns(cluster, operator):
    # On ZooKeeper, the broker's leftovers of `orders` would block the next test's topic.
    cluster.delete_topic("orders")
    cluster.create_topic("replicated", assignment=ORDERS)
    cluster.create_topic("loose", assignment={0: [DRAINED]}, config={"unclean.leader.election.enable": "true"})
    cluster.wait_until_converged()
    cluster.produce("loose", ["x"] * 100)
    cluster.kill(DRAINED, end_session=True)
    cluster.wait_until_converged()

    summary = operator.carry_out(DRAIN, "plan.json", UNTHROTTLED)

    assert "1 (loose-0)" in summary and "drained" not in summary
    operator.count_drained_replicas(expected=1)
    cluster.kill(1003, end_session=True)  # on ZooKeeper, a broker's start triggers unclean elections
    cluster.restart(1003)
    cluster.wait_until_converged()
    assert replicas(cluster, "loose") == {0: [DRAINED]}

    cluster.restart(DRAINED)
    cluster.wait_until_converged()
    operator.carry_out(DRAIN, "rest.json", THROTTLED)
    operator.count_drained_replicas(expected=0)
    assert len(cluster.consume("loose")) == 100


def test_a_rollback_after_the_death_of_a_target_restores_the_layout(cluster, operator):
    start_slow_drain(cluster, operator)
    complete_empty_move(cluster, operator)
    target = slow_target(cluster)
    cluster.kill(target, end_session=True)
    cancel, extract, execute, verify = commands("If a broker dies during the move")

    for command in (cancel, extract, execute):
        operator.run(command)
    operator.verify(verify)

    cluster.wait_until_converged()
    assert replicas(cluster) == ORDERS
    assert len(cluster.consume("orders", partition=1)) == 200
    cluster.restart(target)
    cluster.wait_until_converged()
    assert throttles(operator), "the page says that the dead broker keeps its throttle"
    operator.verify(verify)
    assert throttles(operator) == []


def test_on_kraft_a_stopped_broker_gets_new_topics_until_it_is_unregistered(kraft_cluster, kafka_release, tmp_path):
    operator = Operator(kraft_cluster, kraft_cluster.release, tmp_path)
    create = "kafka-topics.sh --bootstrap-server $BOOTSTRAP --create --partitions 12 --replication-factor 3 --topic"
    kraft_cluster.kill(DRAINED, end_session=True)

    operator.run(f"{create} before")
    operator.run(commands("Check the result")[1])
    operator.run(f"{create} after")

    kraft_cluster.restart(DRAINED)
    kraft_cluster.wait_until_converged()
    assert any(DRAINED in brokers for brokers in replicas(kraft_cluster, "before").values())
    assert_drained(kraft_cluster, "after", factor=3)
