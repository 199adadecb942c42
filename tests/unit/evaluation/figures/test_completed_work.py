"""The work that `compare` counts for a run (docs/4-internals/figures.md, Unequal work in a comparison)."""

import pytest

from kcontroller_chaos.evaluation.plan_duration import plan_duration_s
from kcontroller_chaos.evaluation.plugin_calls import plugin_calls, total_calls
from kcontroller_chaos.evaluation.work import completed_work
from tests.tools.histories.cluster_verdicts import assigns, cluster, delete, leads, registers, txn
from tests.tools.histories.events import S, at, exits, history
from tests.tools.histories.service_runs import Service

OUTAGES = {
    "dead leader that is still named": ([exits(10, 1)], None),
    "0.1 s without a leader": ([leads(10, -1), leads(10.1, 1)], None),
    "longer": ([leads(10, -1), registers(11, 4), leads(12, 1)], {"count": 1, "total_us": 2 * S}),
    "until the end": ([leads(50, -1)], {"count": 1, "total_us": 10 * S}),
    "two partitions": ([leads(50, -1), assigns(55, [1], topic="u")], {"count": 2, "total_us": 15 * S}),
}


@pytest.mark.parametrize(("events", "expected"), OUTAGES.values(), ids=OUTAGES)
def test_an_outage_is_a_period_in_which_zookeeper_names_no_leader(events, expected):
    assert completed_work(cluster(*events)).get("outages") == expected


BALANCE = {
    "whole run": ([], 55),
    "no partition": ([txn(15, delete("/brokers/topics/t"))], 10),
    "no live broker": ([exits(15, node) for node in range(4)], 10),
}


@pytest.mark.parametrize(("events", "expected_s"), BALANCE.values(), ids=BALANCE)
def test_the_balance_is_measured_while_there_are_partitions_and_brokers(events, expected_s):
    assert completed_work(cluster(*events))["balance_us"] == expected_s * S


@pytest.mark.parametrize("run", [history(), cluster(leads(10, -1), log_error="damaged")], ids=["no start", "no log"])
def test_a_run_that_cannot_be_measured_has_no_times(run):
    work = completed_work(run)
    assert work["balance_us"] == 0
    assert "outages" not in work


def test_each_unfinished_request_counts_once():
    changes = [{"adding": [3]}, {"removing": [1]}, {"adding": [3]}, {}, {}]
    partitions = [{"topic": "t", "partition": number, **change} for number, change in enumerate(changes)]
    tree = at(59, "zk.tree", partitions=partitions, requested=["t-2", "t-3"], deleting=["u"], electing=["t-0", "t-1"])
    work = completed_work(cluster(tree))
    assert work["partitions"] == 5
    assert work["unfinished"] == {"reassignments": 4, "deletions": 1, "elections": 2}


def test_only_successful_operations_of_a_client_count():
    service = Service().write(1, 0, "ok").write(2, 0, "fail").write(3, 0, "ok")
    assert list(completed_work(service.history())["clients"].values()) == [2]


def admin(from_s, to_s, action="execute_plan", outcome="ok"):
    return [at(from_s, "admin.invoke", action=action), at(to_s, f"admin.{outcome}", action=action)]


PLANS = {
    "no plan": (admin(1, 2, "reassign"), None),
    "two plans": ([*admin(1, 3), *admin(4, 5, "reassign"), *admin(6, 6.5)], 2.5),
    "one did not finish": ([*admin(1, 3), *admin(6, 7, outcome="info")], None),
}


@pytest.mark.parametrize(("events", "expected"), PLANS.values(), ids=PLANS)
def test_the_plan_duration_is_the_sum_if_all_plans_finished(events, expected):
    assert plan_duration_s(history(*events)) == expected


def test_the_calls_of_each_chosen_plugin_add_up_over_runs():
    run = history(
        at(0, "plugin.chosen", plugin="mine", reason="offline"),
        at(0, "plugin.chosen", plugin="mine", reason=None),
        at(1, "selector.called", plugin="mine", reason="offline", calls=3),
    )
    totals = total_calls(plugin_calls(run) * 2)
    assert [(total["kind"], total["name"], total["reason"], total["calls"]) for total in totals] == [
        ("selector", "mine", "offline", 6),
        ("assignment", "mine", None, 0),
    ]
