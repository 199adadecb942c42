"""Which missed deadlines the operations of clients reveal (docs/4-internals/deadlines.md, Due work). The bound is 1 s."""

import pytest

from tests.tools.histories.cluster_duties import WORKLOAD, cut, dies, led, missed_s, orphan_on, paused, restarts, state
from tests.tools.histories.events import S, action, at

NETWORK = "NETWORK_EXCEPTION"
NOT_LEADER = "NOT_LEADER_OR_FOLLOWER"
TIMED_OUT = "REQUEST_TIMED_OUT"
IN_SYNC = led(1, [1, 2])


def operation(from_s, to_s, error=None, *, outcome="info", **fields):
    """Returns both steps of an operation, by default a produce to t-0 on node 1."""
    step = {"id": round(from_s * S), "workload": "w", "process": 0, "f": "produce", "topic": "t", "partition": 0}
    result = {"type": outcome, "error": error} if error else {"type": "ok"}
    return [
        {**step, "t_us": round(from_s * S), "type": "invoke", **fields},
        {**step, "t_us": round(to_s * S), "node": 1, **result, **fields},
    ]


def quick(*errors):
    """Returns operations that end at 21 s, 22 s and so on."""
    steps = []
    for end_s, error in enumerate(errors, start=21):
        steps += operation(end_s - 0.5, end_s, error)
    return steps


SLOW_FAILURE = operation(20, 25, TIMED_OUT)
OPERATIONS = {
    "slow success": (operation(20, 25), []),
    "slow failure": (SLOW_FAILURE, [25]),
    "failed fetch": (operation(20, 25, TIMED_OUT, f="consume"), [25]),
    "failure within the bound": (operation(20, 21, NOT_LEADER), []),
    "second failure": (quick(NOT_LEADER, NOT_LEADER), [22]),
    "second network error": (quick(NETWORK, NETWORK), [22]),
    "closed connection to the new leader": (quick(NOT_LEADER, NETWORK), []),
    "success in between": (quick(NOT_LEADER, None, NOT_LEADER), []),
    "two clients": ([*quick(NOT_LEADER), *operation(22, 23, NOT_LEADER, process=1)], []),
    "record is too large": (operation(20, 25, "MESSAGE_TOO_LARGE"), []),
    "no acknowledgement wanted": (operation(20, 25, TIMED_OUT, acks=0), []),
    "probe": (operation(20, 25, TIMED_OUT, probe=True), []),
    "further record of a batch": (operation(20, 25, TIMED_OUT, batch_index=1), []),
    "user's client": (operation(20, 25, TIMED_OUT, f="client-produce"), []),
    "unknown partition": (operation(20, 25, TIMED_OUT, partition=1), []),
}


@pytest.mark.parametrize(("operations", "missed"), OPERATIONS.values(), ids=OPERATIONS)
def test_which_failures_count_in_a_healthy_cluster(operations, missed):
    assert missed_s("client_operations", WORKLOAD, *IN_SYNC, operations=operations) == missed


CLUSTERS = {
    "a replica is out of sync": (led(1, [1]), []),
    "no leader": (led(-1, [1, 2]), []),
    "ISR in another order": (led(1, [2, 1]), [25]),
    "new leader one fetch delay before": ([*IN_SYNC, state(18, 2, [1, 2])], []),
    "new leader earlier": ([*IN_SYNC, state(17.9, 2, [1, 2])], [25]),
    "new leader meanwhile": ([*IN_SYNC, state(24.9, 2, [1, 2])], []),
    "new leader afterwards": ([*IN_SYNC, state(25, 2, [1, 2])], [25]),
    "any fault within the fetch delay": ([*IN_SYNC, *cut(0, "client", to_s=18.1)], []),
    "earlier fault": ([*IN_SYNC, *cut(0, "client", to_s=18)], [25]),
    "dead node": ([*IN_SYNC, dies(24, 2)], []),
    "replica of an earlier topic": ([*orphan_on(2), *IN_SYNC], []),
    "such a replica elsewhere": ([*orphan_on(9), *IN_SYNC], [25]),
}


@pytest.mark.parametrize(("events", "missed"), CLUSTERS.values(), ids=CLUSTERS)
def test_what_excuses_a_failed_operation(events, missed):
    assert missed_s("client_operations", WORKLOAD, *events, operations=SLOW_FAILURE) == missed


@pytest.mark.parametrize(
    ("errors", "missed"),
    [
        ([NETWORK, NETWORK], []),
        ([NETWORK, NETWORK, NETWORK], [23]),
        ([NETWORK, None, NETWORK, NETWORK], []),
        ([NOT_LEADER, NOT_LEADER], [22]),
    ],
)
def test_two_restarts_excuse_two_network_errors_in_a_row(errors, missed):
    events = [WORKLOAD, *IN_SYNC, *restarts(12, 1), *restarts(13, 2)]
    assert missed_s("client_operations", *events, operations=quick(*errors)) == missed


def observed_cut(node=2, link="data", to_s=50, **options):
    return [*cut(node, link, 20, to_s, **options), at(20.1, "fault.observed", fault="f", node=node, evidence={})]


def missed_shrinks_s(events, operations):
    """A follower that is cut off at 20 s has 1.5 lag times, the back-off and the bound: until 28 s."""
    config = {"replica.lag.time.max.ms": 4000}
    return missed_s("isr_shrinks", WORKLOAD, *IN_SYNC, *events, operations=operations, config=config)


ACKNOWLEDGED = operation(18, 19)
WAITING = operation(21, 40, TIMED_OUT)
NEVER_HEALED = [event for event in observed_cut() if event["kind"] != "fault.healed"]
CUTS = {
    "stays in the ISR": (observed_cut(), [28]),
    "leaves in time": ([*observed_cut(), state(28, 1, [1])], []),
    "leaves late": ([*observed_cut(), state(28.1, 1, [1])], [28]),
    "healed in time": (observed_cut(to_s=28), []),
    "never healed": (NEVER_HEALED, [28]),
    "healing failed": ([*NEVER_HEALED, at(50, "fault.not-healed", fault="f", node=2)], []),
    "cut was not observed": (cut(2, "data", 20, 50), []),
    "another link": (observed_cut(link="client"), []),
    "cut from another peer": (observed_cut(peer=0), []),
    "no replica": (observed_cut(node=0), []),
    "the leader": (observed_cut(node=1), []),
    "any fault on the leader": ([*observed_cut(), *cut(1, "client", 22, 23)], []),
    "a test's cut of its clients": ([*observed_cut(), action(22, "net.cut", "1, client")], [28]),
    "paused controller": ([*observed_cut(), *paused(0, 22, 23)], []),
}


@pytest.mark.parametrize(("events", "missed"), CUTS.values(), ids=CUTS)
def test_a_follower_that_cannot_fetch_leaves_the_isr(events, missed):
    assert missed_shrinks_s(events, [*ACKNOWLEDGED, *WAITING]) == missed


RECORDS = {
    "no new record": (ACKNOWLEDGED, []),
    "late record": ([*ACKNOWLEDGED, *operation(30, 31)], [35]),
    "sent before the cut": ([*ACKNOWLEDGED, *operation(20, 21)], []),
    "rejected": ([*ACKNOWLEDGED, *operation(21, 22, NOT_LEADER, outcome="fail")], []),
    "a fetch": ([*ACKNOWLEDGED, *operation(21, 22, f="consume")], []),
    "another partition": ([*ACKNOWLEDGED, *operation(21, 22, partition=1)], []),
    "client's first record": (WAITING, []),
    "previous one failed": ([*operation(18, 19, TIMED_OUT), *WAITING], []),
    "previous one went elsewhere": ([*operation(18, 19, node=2), *WAITING], []),
    "previous one precedes this leadership": ([*operation(9, 10), *WAITING], []),
}


@pytest.mark.parametrize(("operations", "missed"), RECORDS.values(), ids=RECORDS)
def test_a_shrink_is_due_only_once_a_new_record_has_reached_the_leader(operations, missed):
    assert missed_shrinks_s(observed_cut(), operations) == missed


def test_a_follower_that_joined_during_the_cut_need_not_leave_by_the_same_deadline():
    rejoined = state(25, 1, [1, 2])
    assert missed_shrinks_s([*observed_cut(), rejoined], [*operation(25.5, 26), *operation(26.5, 27)]) == []
