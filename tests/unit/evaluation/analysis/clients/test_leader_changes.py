"""What ZooKeeper's log and the faults show about each leader's log. Steps begin at 5 s, and most take one second."""

from operator import methodcaller

from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.ledger import Ledger
from kcontroller_chaos.analysis.clients.records.terms import (
    DELAYED_ISR_REQUEST,
    LAST_REPLICA_LOST_DATA,
    RESTART_DURING_FAILOVER,
    UNCLEAN_ELECTION,
)
from kcontroller_chaos.analysis.intervals import FOREVER
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.cluster_zxids import STATE, ended, made, register, unregister, write
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import Run
from tests.tools.named_rows import table

TP = TopicPartition("t", 0)


def elect(leader, *followers):
    return methodcaller("state", leader, [leader, *followers])


def isr(*followers):
    return methodcaller("state", 1, [1, *followers], bump=0)


def assign(*replicas, partition=0):
    return methodcaller("txn", write, "0xa", ops={"/brokers/topics/t": {"partitions": {partition: replicas}}})


def delete(path):
    return methodcaller("txn", ended, "0xa", path)


def produce(value="b", offset=1, **fields):
    return methodcaller("produce", value, offset, **fields)


def injects(kind, node, *steps, **fields):
    """Without `steps`, it takes two seconds."""
    return methodcaller("fault", kind, node, *steps, **fields)


def causes(steps, config=None):
    run = Run(config)
    for step in steps:
        step(run)
    return Causes(run.history(), Ledger(run.steps, {}, lambda topic: None).partitions)


def last_term(steps, config=None):
    return causes(steps, config).of(TP).terms[-1]


WAIT = methodcaller("tick")
FAILOVER = methodcaller("fail_over")
WIPE = injects("disk_wipe", 2)
HEAL = injects("disk_wipe", 2, "healed")
REGISTER = methodcaller("txn", register, "0xc", 2)
WIPED = [WIPE, REGISTER, HEAL]
UNNOTICED = [WIPE, FAILOVER, REGISTER, HEAL]
OFFLINE = methodcaller("state", -1, [2])

ELECTIONS = {
    "last replica": ([OFFLINE, *WIPED], LAST_REPLICA_LOST_DATA, 1),
    "last replica with its data": ([OFFLINE], None, 0),
    "its log has become the reference": ([OFFLINE, *WIPED, elect(2)], None, 0),
    "an election without a cause changes nothing": ([*WIPED, elect(2, 1)], None, 1),
    "failover at the restart": (UNNOTICED, RESTART_DURING_FAILOVER, 1),
    "failover 2 s after the fault": ([*WIPED, WAIT, FAILOVER], RESTART_DURING_FAILOVER, 1),
    "failover later": ([*WIPED, WAIT, WAIT, FAILOVER], None, 1),
    "failover long before": ([FAILOVER, WAIT, WAIT, *WIPED], None, 1),
    "a failover excuses no second wipe": (
        [*UNNOTICED, elect(2, 1), WAIT, WAIT, injects("power_failure", 2), REGISTER],
        None,
        1,
    ),
    "nor one after catching up": (
        [*UNNOTICED, produce(), isr(2), WAIT, injects("power_failure", 2), REGISTER],
        None,
        1,
    ),
    "caught up by a commit": ([*UNNOTICED, produce()], None, 0),
    "acks=1 proves no catching up": ([*UNNOTICED, produce(acks=1)], RESTART_DURING_FAILOVER, 1),
    "nor does another broker's commit": ([*UNNOTICED, produce(node=3)], RESTART_DURING_FAILOVER, 1),
    "nor one within the clocks' slack": ([*UNNOTICED, produce(took_us=950_000)], RESTART_DURING_FAILOVER, 1),
    "a leader does not catch up with itself": ([elect(2), *WIPED, produce()], LAST_REPLICA_LOST_DATA, 1),
    "rejoined within 2 s": ([isr(), *WIPED, isr(), isr(2)], DELAYED_ISR_REQUEST, 1),
    "rejoined later": ([isr(), *WIPED, WAIT, WAIT, isr(2)], None, 0),
    "rejoined in a new epoch": ([isr(), *WIPED, elect(1), isr(2)], None, 0),
    "outside the ISR": ([isr(), *WIPED, assign(1, 2)], UNCLEAN_ELECTION, 1),
    "assigned anew": ([isr(), *WIPED, assign(1), assign(1, 2)], UNCLEAN_ELECTION, 0),
    "assigned anew within the ISR": ([*WIPED, assign(1), assign(1, 2)], None, 1),
    "registered only before the fault": ([REGISTER, WIPE], None, 0),
    "only unregistered": ([REGISTER, WIPE, methodcaller("txn", unregister, "0xc", 2)], None, 0),
    "another broker registered": ([WIPE, methodcaller("txn", register, "0xd", 3)], None, 0),
    "each restart during the fault": ([WIPE, REGISTER, REGISTER, HEAL], None, 2),
    "only the first after it": ([WIPE, HEAL, REGISTER, REGISTER], None, 1),
    "other partitions": ([WIPE, injects("disk_wipe", 2, "observed", evidence={"partitions": []}), REGISTER], None, 0),
}


@table("steps,cause,losses", ELECTIONS)
def test_why_broker_2_may_lack_records_when_it_is_elected(steps, cause, losses):
    term = last_term([*steps, elect(2)])
    assert (term.cause, len(term.damages)) == (cause, losses)


def test_power_failure_is_no_cause_if_every_append_is_flushed():
    steps = [OFFLINE, injects("power_failure", 2), REGISTER, elect(2)]
    assert last_term(steps, {"log.flush.interval.messages": 1}).cause is None


def test_first_controller_is_no_failover():
    run = Run()
    run.now = 1
    WIPE(run)
    run.now = 4
    REGISTER(run)
    elect(2)(run)
    assert run.end().lost() == {"unexplained": 1}


def test_only_an_unclean_election_needs_permission():
    terms = causes([isr(), elect(2), OFFLINE], {}).of(TP).terms
    assert [(term.leader, term.forbidden) for term in terms] == [(1, False), (2, True)]
    assert terms[-1].in_sync_until_us == 5 * S


NEWEST = {
    "committed": ([produce()], 1),
    "committed after it left the ISR": ([isr(), produce()], 0),
    "within the clocks' slack of the fault": ([produce(took_us=950_000)], 0),
    "acks=1 from another broker": ([produce(acks=1)], 0),
    "acks=1 from itself": ([elect(2), produce(acks=1)], 1),
}


@table("steps,offset", NEWEST)
def test_newest_record_that_the_broker_had_before_its_loss(steps, offset):
    (damage,) = last_term([*steps, *WIPED, elect(2)]).damages
    assert damage.newest.offset == offset


JOINS = {
    "always in sync": ([isr(2)], -FOREVER),
    "rejoined": ([isr(), isr(2)], 6 * S),
    "caught up within the ISR": ([*UNNOTICED, produce(), isr(2)], 11 * S),
    "nothing to catch up with": ([produce(), isr(2)], -FOREVER),
}


@table("steps,joined_us", JOINS)
def test_when_the_broker_may_have_copied_old_records(steps, joined_us):
    (damage,) = last_term([*steps, injects("power_failure", 2), REGISTER, elect(2)]).damages
    assert damage.joined_us == joined_us


CONTROLLER_3 = methodcaller("txn", made, "0xd", "/controller", brokerid=3)
COPIES = {
    "no fault": ([], True),
    "no leader": ([OFFLINE], False),
    "pause outside the ISR": ([injects("pause", 3)], True),
    "pause of the controller": ([CONTROLLER_3, injects("pause", 3)], False),
    "fault without effects": ([injects("mine", 3, effects=[])], False),
    "fault without a node": ([injects("mine", None, effects=[{"effect": "pause"}])], False),
    "fault on a link": ([injects("mine", 3, effects=[{"effect": "link-cut", "link": "data"}])], False),
}


@table("steps,has_copied", COPIES)
def test_follower_that_could_have_been_removed_has_copied(steps, has_copied):
    term = last_term([isr(2), *steps, *[WAIT] * 5, elect(2)], {"replica.lag.time.max.ms": 1000})
    assert term.copied_until_us == (term.t_us - 3_500_000 if has_copied else -FOREVER)


def test_fault_on_a_future_controller_delays_nothing():
    steps = [isr(2), injects("pause", 3), injects("pause", 3, "healed"), elect(2), CONTROLLER_3]
    assert last_term(steps, {"replica.lag.time.max.ms": 1000}).copied_until_us == 5_500_000


SMALL_ISRS = {
    "at the minimum": ([isr(2)], []),
    "below it": ([isr()], [(1, (7 * S, 8_950_000))]),
    "the writer may have been killed": (
        [isr(), injects("kill", 3), injects("kill", 3, "healed")],
        [(1, (10 * S, 11_950_000))],
    ),
    "no leader": ([OFFLINE], []),
    "only one replica": ([assign(1), isr()], []),
    "another partition has only one": ([assign(1, partition=1), isr()], [(1, (8 * S, 9_950_000))]),
}


@table("steps,periods", SMALL_ISRS)
def test_when_a_leader_knew_that_its_isr_was_too_small(steps, periods):
    assert causes([*steps, *[WAIT] * 3, elect(2)], {"min.insync.replicas": 2}).of(TP).under_min_isr == periods


REWINDS = {
    "same offset": ([produce(offset=0)], [0]),
    "higher offset": ([produce()], []),
    "unknown offset": ([produce(offset=-1)], []),
    "concurrent sends": ([produce("b", 2, took_us=S), produce("c", 1)], []),
}


@table("steps,offsets", REWINDS)
def test_acknowledgements_that_prove_a_truncation(steps, offsets):
    assert [ack.offset for ack in causes(steps).of(TP).rewinds] == offsets


def test_only_shrinks_by_the_leader_of_a_used_partition_are_counted():
    state = {"controller_epoch": 1, "leader": 1, "isr": [1], "leader_epoch": 0}
    unused = methodcaller("txn", write, "0xa", ops={STATE.replace("/t/", "/u/"): state})
    assert causes([unused, isr(2), isr(2, 3), elect(2)]).isr_shrinks == 1


def test_deleted_topic_forgets_its_leaders():
    found = causes([delete(STATE), delete("/brokers/topics/t"), delete("/controller")])
    assert (found.deleted_topics, found.of(TP).terms) == ({"t": 6 * S}, [])


def test_removing_a_marker_deletes_no_topic():
    assert not causes([delete("/admin/delete_topics/t")]).deleted_topics


def test_missing_final_read_has_no_error():
    assert causes([]).why_unread(TP) == "the final read of t-0 is missing or incomplete"
