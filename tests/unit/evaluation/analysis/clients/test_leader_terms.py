"""Which missing records the leaders of a partition explain (docs/2-other-uses/kafka-records.md, Lost records)."""

from dataclasses import replace

from kcontroller_chaos.analysis.clients.records.entries import Record
from kcontroller_chaos.analysis.clients.records.terms import (
    ACKS_BELOW_ALL,
    LAST_REPLICA_LOST_DATA,
    RESTART_DURING_FAILOVER,
    UNCLEAN_ELECTION,
    UNEXPLAINED,
    Leadership,
    Term,
)
from tests.tools.histories.events import S
from tests.tools.histories.record_losses import ack, damage
from tests.tools.named_rows import table

WIPE = (damage("disk_wipe"),)
FIRST = Term(t_us=0, known_us=2 * S, leader=1, leader_epoch=1)
SECOND = Term(t_us=60 * S, known_us=62 * S, leader=2, leader_epoch=2)
THIRD = Term(t_us=70 * S, known_us=72 * S, leader=1, leader_epoch=3)
UNCLEAN = replace(SECOND, cause=UNCLEAN_ELECTION, in_sync_until_us=8 * S)
WIPED = replace(SECOND, cause=LAST_REPLICA_LOST_DATA, damages=WIPE)
COPIED = replace(SECOND, copied_until_us=10 * S)
DIVERGED = replace(FIRST, t_us=51 * S, cause=RESTART_DURING_FAILOVER, damages=WIPE)
LEADER_ONLY = ack(committed=False)

LOSSES = {
    "clean election": (SECOND, ack(), UNEXPLAINED),
    "unclean leader had left the ISR": (UNCLEAN, ack(), UNCLEAN_ELECTION),
    "it left within the clocks' slack": (UNCLEAN, ack(7.96), UNCLEAN_ELECTION),
    "it was still in the ISR": (UNCLEAN, ack(7.95), UNEXPLAINED),
    "record of the unclean epoch": (UNCLEAN, ack(leader_epoch=2), UNEXPLAINED),
    "record of a later epoch": (UNCLEAN, ack(leader_epoch=3), UNEXPLAINED),
    "unclean leader was wiped": (replace(UNCLEAN, damages=WIPE), ack(5, committed=False), UNCLEAN_ELECTION),
    "old metadata, leader may not know its term": (UNCLEAN, ack(63, node=2), UNCLEAN_ELECTION),
    "old metadata, leader knows its term": (UNCLEAN, ack(64, node=2), UNEXPLAINED),
    "deposed leader goes on": (UNCLEAN, ack(64), UNCLEAN_ELECTION),
    "sent before the wipe": (WIPED, ack(), LAST_REPLICA_LOST_DATA),
    "wiped in its own epoch": (WIPED, ack(leader_epoch=2), LAST_REPLICA_LOST_DATA),
    "sent after the wipe": (WIPED, ack(52), UNEXPLAINED),
    "wiped broker had no right to lead": (replace(WIPED, cause=None), ack(), UNEXPLAINED),
    "acks=1 from the wiped broker": (WIPED, ack(node=2, committed=False), LAST_REPLICA_LOST_DATA),
    "acks=1 from another broker": (WIPED, LEADER_ONLY, ACKS_BELOW_ALL),
    "acks=1 has the lowest priority": (UNCLEAN, LEADER_ONLY, UNCLEAN_ELECTION),
    "acks=1, same leader": (THIRD, LEADER_ONLY, UNEXPLAINED),
    "acks=1, no later epoch": (SECOND, ack(committed=False, leader_epoch=2), UNEXPLAINED),
    "acks=1, not yet copied": (COPIED, LEADER_ONLY, ACKS_BELOW_ALL),
    "acks=1, copied": (COPIED, ack(9, committed=False), UNEXPLAINED),
    "acks=1, copied and wiped": (replace(COPIED, damages=WIPE), ack(9, committed=False), ACKS_BELOW_ALL),
}


@table("term,seen,cause", LOSSES)
def test_cause_of_a_loss(term, seen, cause):
    assert Leadership([FIRST, term]).explain(seen) == cause


OVERWRITES = {
    "replaced before the election": (1, [], UNEXPLAINED),
    "replaced by the unclean leader": (2, [], UNCLEAN_ELECTION),
    "an older record is back": (0, [], UNCLEAN_ELECTION),
    "offset acknowledged again": (None, [ack(20)], UNEXPLAINED),
    "again, with old metadata": (None, [ack(20, leader_epoch=0)], UNEXPLAINED),
    "again, by an unknown broker of that epoch": (None, [ack(20, node=None)], UNEXPLAINED),
    "again, by a deposed leader": (None, [ack(20, node=3, leader_epoch=0)], UNCLEAN_ELECTION),
    "again, by the unclean leader": (None, [ack(65, node=2)], UNCLEAN_ELECTION),
    "the earliest proof counts": (1, [ack(65, node=2)], UNEXPLAINED),
    "concurrent send": (None, [ack(11)], UNCLEAN_ELECTION),
    "higher offset": (None, [ack(20, offset=6)], UNCLEAN_ELECTION),
}


@table("replaced_in,rewinds,cause", OVERWRITES)
def test_election_explains_no_record_that_was_already_gone(replaced_in, rewinds, cause):
    assert Leadership([FIRST, UNCLEAN], rewinds=rewinds).explain(ack(), replaced_in) == cause


REUSED_OFFSETS = {
    "a follower takes over": (SECOND, ack(55, offset=9), RESTART_DURING_FAILOVER),
    "offset that no follower had": (SECOND, ack(55, offset=10), UNEXPLAINED),
    "record of a later epoch": (SECOND, ack(55, leader_epoch=2), UNEXPLAINED),
    "the leader stays": (THIRD, ack(55), UNEXPLAINED),
    "the other broker led before": (replace(SECOND, leader_epoch=0), ack(55), UNEXPLAINED),
}


@table("other,seen,cause", REUSED_OFFSETS)
def test_record_of_a_diverged_leader(other, seen, cause):
    assert Leadership([DIVERGED, other], diverged=[DIVERGED]).explain(seen) == cause


def test_replicas_may_differ_only_in_the_diverged_epoch():
    leaders = Leadership(diverged=[DIVERGED])
    assert leaders.may_differ(Record(5, 0, "a"), Record(5, 1, "b"))
    assert not leaders.may_differ(Record(5, 1, "a"), Record(5, 2, "b"))
    assert not Leadership().may_differ(Record(5, 0, "a"), Record(5, 1, "b"))


REJECTIONS = {
    "within the period": (ack(15), True),
    "sent at its start": (ack(11), False),
    "acknowledged at its end": (ack(20), False),
    "another broker": (ack(15, node=2), False),
    "acks=1": (ack(15, committed=False), False),
}


@table("seen,rejects", REJECTIONS)
def test_leader_below_the_minimum_isr_must_reject(seen, rejects):
    assert Leadership(under_min_isr=[(1, (10 * S, 20 * S))]).had_to_reject(seen) is rejects


LOCATIONS = {
    "no term is known yet": (1, 1, 1),
    "before the election": (59.9, 1, 1),
    "within the clocks' slack": (59.95, None, 1),
    "the former leader may not know": (63, None, 1),
    "after the election": (64, 2, 2),
}


@table("at_s,node,epoch", LOCATIONS)
def test_anonymous_acknowledgement_gets_the_only_possible_leader(at_s, node, epoch):
    located = Leadership([FIRST, SECOND, THIRD]).locate(ack(at_s, node=None, leader_epoch=-1))
    assert located == ack(at_s, node=node, leader_epoch=epoch)


def test_partition_without_a_leader_locates_nothing():
    assert Leadership().locate(ack()) == ack(node=None, leader_epoch=-1)


EPOCHS = {
    "another broker leads": (ack(65), 1),
    "unknown broker": (ack(65, node=None), 2),
    "elected within the clocks' slack": (ack(69.95), 3),
    "the reported epoch is higher": (ack(leader_epoch=7), 7),
    "the broker never led": (ack(node=3, leader_epoch=-1), -1),
}


@table("seen,epoch", EPOCHS)
def test_latest_epoch_of_an_acknowledgement(seen, epoch):
    assert Leadership([FIRST, SECOND, THIRD]).epoch_at(seen) == epoch


def test_only_a_later_forbidden_election_is_blamed():
    forbidden = replace(THIRD, forbidden=True)
    leaders = Leadership([FIRST, SECOND, forbidden])
    assert leaders.forbidden_election(ack()) == forbidden
    assert leaders.forbidden_election(ack(leader_epoch=3)) is None
