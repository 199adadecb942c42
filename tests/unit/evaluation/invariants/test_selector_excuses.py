"""A selector's recorded choice, or a failed log directory, excuses only its own partition. The bound is 1 s."""

from dataclasses import replace

import pytest

from kcontroller_chaos.invariants import named
from tests.tools.histories.cluster_duties import (
    CONTROLLER,
    ELECTION,
    cluster,
    delete,
    dies,
    failover,
    led,
    listing,
    missed_s,
    request,
    restarts,
    selector,
)
from tests.tools.histories.events import at
from tests.tools.histories.service_events import of_node

UNCLEAN = {"unclean.leader.election.enable": True}
REBALANCING = {"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 30}
DISPLACED = led(2, [1, 2])
OFFLINE = [*led(-1, [1]), dies(9, 1)]
SHUTDOWN = [
    of_node(1, 20, "node.stopping", node=1),
    of_node(1, 22, "broker.controlled-shutdown", done=True, tries=1, remaining=[], why=None),
]
BY_ZNODE = [request(20, ELECTION, listing()), delete(20.5, CONTROLLER, ELECTION)]


def differs(t_s, reason, leader=-1, partition=0):
    return of_node(0, t_s, "selector.differed", reason=reason, topic="t", partition=partition, leader=leader)


def admin(action):
    return at(20, "admin.invoke", action=action, topic="")


ELECTIONS = {
    "unclean": ("offline", OFFLINE, UNCLEAN, 10.5),
    "unclean, on request": ("offline", [*OFFLINE, admin("elect_unclean")], {}, 20.1),
    "preferred, on request": ("preferred", [*DISPLACED, admin("request_elect_preferred")], {}, 20.1),
    "preferred, by znode": ("preferred", [*DISPLACED, *BY_ZNODE], {}, 20.1),
    "rebalance": ("preferred", DISPLACED, REBALANCING, 35),
    "shutdown": ("controlled_shutdown", [*led(1, [1, 2]), *SHUTDOWN], {}, 20.1),
}


@pytest.mark.parametrize(("reason", "events", "config", "asked_s"), ELECTIONS.values(), ids=ELECTIONS)
def test_an_election_is_waived_only_by_a_choice_in_that_election(reason, events, config, asked_s):
    def check(*choices, **attributes):
        run = cluster(selector(reason), *events, *choices, config=config)
        return named("due-work-is-done").check(replace(run, **attributes))

    declined = check(differs(asked_s, reason))
    assert declined.verdict != "violated"
    assert list(declined.obligations["waived"]) == [f"the selector mine ({reason})"]

    assert check().verdict == "violated"
    assert check(differs(asked_s, reason, partition=1)).verdict == "violated"
    assert check(differs(asked_s, "reassigned")).verdict == "violated"
    assert check(differs(asked_s + 15, reason)).verdict == "violated"
    assert check(schema=10).verdict != "violated"


DECLINED = [*OFFLINE, differs(9.9, "offline")]
RETRIES = {
    "nothing calls the selector again": ([], []),
    "a failover": (failover(30, node=2), [31.1]),
    "a failover, and it declines again": ([*failover(30, node=2), differs(30.5, "offline")], []),
    "the replica's broker registers": (restarts(30, 2), [31.2]),
}


@pytest.mark.parametrize(("events", "missed"), RETRIES.values(), ids=RETRIES)
def test_a_declined_election_is_due_again_at_its_next_trigger(events, missed):
    assert missed_s("unclean_elections", selector("offline"), *DECLINED, *events, config=UNCLEAN) == missed


def test_a_leader_that_was_chosen_but_not_written_excuses_nothing():
    chosen = differs(10.5, "offline", leader=2)
    assert missed_s("unclean_elections", selector("offline"), *OFFLINE, chosen, config=UNCLEAN) == [11]


def test_a_wait_is_counted_under_the_name_of_its_selector():
    wait = [of_node(0, 20, "selector.waiting"), of_node(0, 20.9, "selector.waited")]
    called = of_node(0, 20.9, "selector.called", plugin="mine", reason="offline", calls=1)
    verdict = named("due-work-is-done").check(cluster(*DISPLACED, admin("request_elect_preferred"), *wait, called))
    assert verdict.obligations["waived"] == {"the wait of the selector mine for log ends": 1}


WORK_ON_NODE_2 = {
    "isr_expansions": (led(1, [1]), {}),
    "preferred_elections": ([*led(1, [1, 2], [2, 1]), admin("request_elect_preferred")], {}),
    "rebalances": (led(1, [1, 2], [2, 1]), REBALANCING),
    "unclean_elections": (OFFLINE, UNCLEAN),
    "controlled_shutdowns": ([*led(1, [1, 2]), *SHUTDOWN], {}),
    "reassignments": (led(1, [1, 2], adding=[2]), {}),
}


@pytest.mark.parametrize("duty", WORK_ON_NODE_2)
@pytest.mark.parametrize(("in_failed_dir", "is_due"), [("t-0", False), ("u-0", True)])
def test_a_failed_log_directory_excuses_only_its_own_replicas(duty, in_failed_dir, is_due):
    events, config = WORK_ON_NODE_2[duty]
    role = of_node(2, 7, "broker.become-follower", topic="t", partition=0)
    failure = of_node(2, 8, "broker.log-dir-offline", partitions=[in_failed_dir]) | {"seq": role["seq"] + 1}
    assert bool(missed_s(duty, role, failure, *events, config=config)) == is_due
