"""Why the logs of a tracked topic lack an acknowledged record."""

from kcontroller_chaos.analysis.clients.applications.losses import Losses
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import Run
from tests.tools.histories.record_topics import QUIET, logs, sends, topic, with_deletion, with_new_leader
from tests.tools.named_rows import table

DOUBTS = {
    "no topic": ({}, sends("a"), "the cluster has no such topic"),
    "no partition": (logs(""), sends("a", partition=1), "the cluster has no such partition"),
    "whole log": (logs("b"), sends("a"), ""),
    "any partition may have it": (logs("/", doubt="unread") | logs("b"), sends("a"), "unread"),
    "its partition was read": (logs("/", doubt="unread") | logs("b"), sends("a@1"), ""),
    "another record has its offset": (logs("b", doubt="unread"), sends("a@0"), ""),
}


@table("log,sent,doubt", DOUBTS)
def test_absence_needs_proof(log, sent, doubt):
    assert Losses(topic(log, sent=sent), QUIET, 0).doubt(sent[0]) == doubt


CAUSES = {
    "acks=1": (logs(""), sends("a@0", acks=1), "acks-below-all"),
    "acks=all": (logs(""), sends("a@0", acks=-1), "unexplained"),
    "acks is not reported": (logs(""), sends("a"), "acks-below-all"),
    "sent to the new leader": (logs(""), sends("a", 30), "unexplained"),
    "sent to the deposed leader": (logs(""), sends("a", 30, node=1), "acks-below-all"),
    "replaced before the election": (logs("b"), sends("a@0"), "unexplained"),
    "replaced after the election": (logs("b", epoch=1), sends("a@0"), "acks-below-all"),
    "offset acknowledged again": (logs(""), sends("a@0", node=1) + sends("b@0", 15, node=1), "unexplained"),
    "again without an acknowledgement": (
        logs(""),
        sends("a@0", node=1) + sends("b@0", 15, node=1, acknowledged=False),
        "acks-below-all",
    ),
    "again in another partition": (
        logs("/"),
        sends("a@0", node=1) + sends("b@0", 15, node=1, partition=1),
        "acks-below-all",
    ),
    "later record without an offset": (
        logs(""),
        sends("a@1", node=1) + sends("b", 15, node=1, partition=0),
        "acks-below-all",
    ),
}


@table("log,sent,cause", CAUSES)
def test_clean_election_explains_only_acks_1(log, sent, cause):
    assert Losses(topic(log, sent=sent), with_new_leader(), 0).cause(sent[0]) == cause


ELECTIONS = {
    "the first leader is no change": (0, 1, "acks-below-all", "broker 2 became the leader at 20.000 s"),
    "the first after the acknowledgement": (9, 21, "acks-below-all", "broker 3 became the leader at 30.000 s"),
    "at the same time": (20, 20, "acks-below-all", "broker 2 became the leader at 20.000 s"),
    "or else the last before it": (9, 40, "acks-below-all", "broker 3 became the leader at 30.000 s"),
    "the one with that cause": (9, 10, "unclean-election", "broker 3 became the leader at 30.000 s"),
    "none before the send": (31, 40, "acks-below-all", ""),
    "none without a cause": (9, 10, "unexplained", ""),
}


@table("sent_s,ack_s,cause,election", ELECTIONS)
def test_description_names_the_election(sent_s, ack_s, cause, election):
    run = Run()
    run.now = 19
    run.state(2, [2])
    run.now = 29
    run.state(3, [3])
    sent = sends("a", ack_s, sent_us=sent_s * S)
    text = Losses(topic("", sent=sent), run.history(), 0).describe(sent[0], cause)
    assert text.startswith(f"cause: {cause} (")
    assert election in text
    assert ("became the leader at" in text) == bool(election)


def test_epochs_begin_earlier_by_the_slack_of_the_clocks():
    assert Losses(topic(""), with_new_leader(), 0).epochs_us == {(0, 0): 2_950_000, (0, 1): 19_950_000}


def test_time_of_a_deletion():
    assert Losses(topic(""), with_deletion(), 0).deleted_us == 20 * S
    assert Losses(topic(""), QUIET, 0).deleted_us < 0
