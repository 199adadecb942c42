"""When trouble of the host begins, and which violations it leaves standing. The session timeout of a node is 1 s."""

import pytest

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.evaluation.host_trouble import Trouble, host_trouble, unrelated_violations
from tests.tools.histories.cluster_verdicts import cluster, entry, expires, txn
from tests.tools.histories.events import S, at, exits, stall

LOSSES = {
    "stall of half the node's timeout": ([stall(19, 19.5), expires(20, 1)], ["ZooKeeper expired 0x1"]),
    "exit": ([stall(19, 19.5), exits(20, 1)], ["node 1 exited"]),
    "node without a session has the run's timeout": ([stall(15, 16.5), exits(20, 8)], ["node 8 exited"]),
    "opening of a session": ([stall(19, 20), txn(20, node=1, type="create-session", cxid=0)], []),
    "expiry together with an exit": ([stall(19, 20), exits(20, 1), expires(20, 1)], ["node 1 exited"]),
    "expiry two timeouts after an exit": ([exits(18, 1), stall(19, 20), expires(20, 1)], []),
    "expiry as the teardown begins": ([stall(59, 60), expires(60, 1)], []),
    "full disk as the teardown begins": ([at(61, "host.disk-full", directory="logs", since_us=60 * S)], []),
    "stall of half the final wait": ([stall(54, 59)], []),
    "longer stall in the final wait": ([stall(53.9, 59)], ["just before the final state"]),
    "recorded overload": ([at(20, "host.overload", session="0x2")], ["ZooKeeper expired 0x2"]),
}


@pytest.mark.parametrize(("events", "texts"), LOSSES.values(), ids=LOSSES)
def test_each_loss_that_the_host_can_explain_is_one_trouble(events, texts):
    troubles = host_trouble(cluster(*events), [entry()])
    assert len(troubles) == len(texts)
    for trouble, text in zip(troubles, texts, strict=True):
        assert text in trouble.what


def test_the_trouble_begins_with_the_first_stall_that_contributed():
    (trouble,) = host_trouble(cluster(stall(17, 18), stall(18.5, 19), stall(19.5, 20), expires(20, 1)))
    assert trouble.since_us == 18.5 * S


VIOLATIONS = {
    "safety": (entry(kind=SAFETY, witness={"t_us": 30}), True),
    "safety without a witness": (entry(kind=SAFETY), False),
    "unknown": (entry(verdict="unknown", kind=SAFETY, witness={"t_us": 1}), False),
    "deadline before the first trouble": (entry(witness={"due_us": 1, "t_us": 9}), True),
    "deadline as it begins": (entry(witness={"due_us": 1, "t_us": 10}), False),
    "exit without a time": (entry(witness={"status": 1}), False),
}


@pytest.mark.parametrize(("violation", "stands"), VIOLATIONS.values(), ids=VIOLATIONS)
def test_a_violation_stands_if_the_host_cannot_explain_it(violation, stands):
    assert bool(unrelated_violations([violation], [Trouble(20, "stall"), Trouble(10, "full disk")])) == stands
