"""The test that tests/integration/kafka/test_kafka_rebalance.py runs on Kafka for a selector's plan.

It executes the commands of the manual's page in a shell. The selectors' choices are worked out here, without the plugins.
"""

from pathlib import Path

from pytest_kcontroller.infra.timing import scaled
from tests.tools.plan_page import DEMOTED, UNTHROTTLED, Operator, commands, partitions
from tests.tools.waiting import wait_until


def choice(selector, racks, replicas, dead=None):
    """Returns the leader that the selector wants when all is well, or after the leader `dead` has crashed."""
    live = [broker for broker in replicas if broker != dead]
    if selector == "demote":
        return min(live, key=lambda broker: broker == DEMOTED)
    return min(live, key=lambda broker: dead is not None and racks[broker] != racks[dead])


def check_plan(kcluster, release, selector, racks, assignment, *, rolls_back):
    kcluster.create_topic("orders", assignment=assignment)
    kcluster.wait_until_converged()
    before = partitions(kcluster, "orders", "replicas")
    operator = Operator(kcluster, release, Path.cwd())

    (command,) = commands("Order the replicas for a selector")
    if selector != "demote":
        command = command.replace(f"'demote:brokers=[{DEMOTED}]'", selector)
    operator.carry_out(command, "plan.json", UNTHROTTLED)

    after = partitions(kcluster, "orders", "replicas")
    assert after != before
    assert {number: set(after[number]) for number in after} == {number: set(before[number]) for number in before}
    preferred = {number: choice(selector, racks, before[number]) for number in before}
    assert partitions(kcluster, "orders", "leader") == preferred
    for dead in sorted(racks):
        expected = dict(preferred)
        expected |= {n: choice(selector, racks, before[n], dead) for n in before if preferred[n] == dead}
        assert leaders_after_crash(kcluster, dead) == expected, f"after the crash of {dead}"
        if dead == max(racks) and not rolls_back:
            return  # nothing needs this broker again, and its start takes seconds
        kcluster.restart(dead)
        kcluster.wait_until_converged()
        kcluster.elect_preferred()
        kcluster.wait_until_converged()
        assert partitions(kcluster, "orders", "leader") == preferred

    if rolls_back:
        rollback = operator.extract_rollback("plan.json")
        operator.execute(rollback, UNTHROTTLED)
        operator.finish(rollback, UNTHROTTLED)
        assert partitions(kcluster, "orders", "replicas") == before
        assert partitions(kcluster, "orders", "leader") == {number: before[number][0] for number in before}


def leaders_after_crash(kcluster, dead):
    def has_failed_over():
        """A new controller first shrinks the ISRs, and elects the leaders in a second step."""
        return all(dead not in one["isr"] and one["leader"] in one["isr"] for one in kcluster.describe()["partitions"])

    kcluster.kill(dead, end_session=True)
    wait_until(has_failed_over, timeout_s=scaled(60))
    return partitions(kcluster, "orders", "leader")
