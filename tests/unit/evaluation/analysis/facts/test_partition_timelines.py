"""When the controller has to maintain a partition, according to ZooKeeper's log."""

import pytest

from kcontroller_chaos.analysis.facts.partitions import timelines
from kcontroller_chaos.analysis.intervals import FOREVER, merged
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.cluster_duties import (
    CONTROLLER,
    MARKER,
    PLAN,
    STATE,
    TOOL,
    TOPIC,
    cluster,
    delete,
    failover,
    led,
    listing,
    request,
    state,
    topic,
)
from tests.tools.histories.events import S
from tests.tools.histories.service_events import put

TP = TopicPartition("t", 0)
ID_A = "aaaaaaaaaaaaaaaaaaaaaA"
ID_B = "bbbbbbbbbbbbbbbbbbbbbA"
ID_C = "cccccccccccccccccccccA"
CREATED = led(1, [1, 2], topic_id=ID_A)
MARKED = request(20, MARKER)

LIVES = {
    "untouched": ([], FOREVER),
    "a node changes the state": ([state(20, 2, [2])], FOREVER),
    "a tool changes the state": ([state(20, 2, [2], by=TOOL)], 20 * S),
    "a tool changes another topic": ([state(20, 2, [2], name="u", by=TOOL)], FOREVER),
    "unreadable state": ([put(20, CONTROLLER, STATE, "{")], 20 * S),
    "state of an unassigned partition": ([state(20, 2, [2], partition=1)], 20 * S),
    "a node changes the replicas": ([topic(20, [2])], FOREVER),
    "a tool changes the replicas": ([topic(20, [2], by=TOOL)], 20 * S),
    "a tool adds a partition": ([topic(20, [1, 2], [0], by=TOOL)], FOREVER),
    "the partition is dropped": ([topic(20)], 20 * S),
    "unreadable topic": ([put(20, TOOL, TOPIC, "{")], 20 * S),
    "marked": ([MARKED], 20 * S),
    "another topic is marked": ([request(20, "/admin/delete_topics/u")], FOREVER),
    "deleted": ([delete(20, TOOL, TOPIC)], 20 * S),
    "an unknown topic is deleted": ([delete(20, TOOL, "/brokers/topics/u")], FOREVER),
    "marked, then deleted": ([MARKED, delete(30, CONTROLLER, TOPIC)], 20 * S),
}


@pytest.mark.parametrize(("events", "end_us"), LIVES.values(), ids=LIVES)
def test_a_life_ends_when_its_topic_is_marked_or_tampered_with(events, end_us):
    assert timelines(cluster(*CREATED, *events)).lives[0].end_us == end_us


@pytest.mark.parametrize(
    ("marked_s", "enabled", "ends_us"), [(5, True, []), (5, False, [FOREVER]), (20, False, [FOREVER])]
)
def test_a_marker_counts_only_if_deletion_is_enabled(marked_s, enabled, ends_us):
    run = cluster(*CREATED, request(marked_s, MARKER), config={"delete.topic.enable": enabled})
    assert [life.end_us for life in timelines(run).lives] == ends_us


@pytest.mark.parametrize(("deleted_by", "starts_us"), [(CONTROLLER, [10 * S, 30 * S]), (TOOL, [10 * S])])
def test_a_recreated_topic_has_a_new_life_only_if_a_node_deleted_it(deleted_by, starts_us):
    run = cluster(topic(10, [1]), delete(20, deleted_by, TOPIC), topic(30, [1]))
    assert [life.phases[0].start_us for life in timelines(run).lives] == starts_us


UNTIL_30 = [(20 * S, 30 * S)]
EXEMPTIONS = {
    "a tool's state, until it is rewritten": ([state(20, 2, [2], by=TOOL), state(30, 1, [1])], UNTIL_30),
    "unreadable state": ([put(20, CONTROLLER, STATE, "{"), state(30, 1, [1])], UNTIL_30),
    "state that the controller deleted": ([delete(20, CONTROLLER, STATE)], []),
    "a tool's replicas, until a failover": ([topic(20, [2], by=TOOL), *failover(29.9)], UNTIL_30),
    "the controller's replicas": ([topic(20, [2])], []),
    "added partition": ([topic(20, [1, 2], [0], by=TOOL)], []),
    "marker": ([MARKED, delete(30, CONTROLLER, MARKER)], UNTIL_30),
    "withdrawn marker, until a failover": ([MARKED, delete(25, TOOL, MARKER), *failover(29.9)], UNTIL_30),
    "new id, for good": ([topic(20, [1, 2], topic_id=ID_B), *failover(30)], [(20 * S, FOREVER)]),
}


@pytest.mark.parametrize(("events", "spans"), EXEMPTIONS.values(), ids=EXEMPTIONS)
def test_when_nothing_is_due_on_a_partition(events, spans):
    periods = timelines(cluster(*CREATED, *events)).partitions[TP]
    assert merged((period.start_us, period.end_us) for period in periods if period.exempt) == spans


@pytest.mark.parametrize(
    ("ids", "replaced_us"),
    [
        ([ID_A, ID_A], FOREVER),
        ([None, ID_A], FOREVER),
        ([ID_A, None], FOREVER),
        ([ID_A, ID_B, ID_C], 11 * S),
        ([ID_A, None, ID_B], 12 * S),
    ],
)
def test_only_a_second_id_replaces_the_first(ids, replaced_us):
    writes = [topic(t_s, [1], topic_id=topic_id) for t_s, topic_id in enumerate(ids, start=10)]
    (life,) = timelines(cluster(*writes)).lives
    assert life.new_id_us == replaced_us


def test_a_recreated_topic_may_have_another_id():
    run = cluster(*CREATED, delete(20, CONTROLLER, TOPIC), topic(30, [1], topic_id=ID_B))
    assert timelines(run).new_ids == set()


CHANGES = {
    "same state again": (state(20, 1, [1, 2]), 20, 20),
    "other replicas": (topic(20, [2, 1]), 20, 20),
    "another partition": (topic(20, [1, 2], [0]), 10, 10),
    "entry in a plan": (request(20, PLAN, listing(replicas=[0])), 20, 10),
}


@pytest.mark.parametrize(("event", "period_s", "phase_s"), CHANGES.values(), ids=CHANGES)
def test_what_starts_a_period_or_a_phase(event, period_s, phase_s):
    found = timelines(cluster(*CREATED, event))
    assert found.topics["t"][0][-1].start_us == period_s * S
    assert found.lives[0].phases[-1].start_us == phase_s * S


def test_a_condition_spans_the_consecutive_phases_that_meet_it():
    moves = [topic(10, [0]), topic(11, [1]), topic(12, [1, 2]), topic(13, [2]), topic(14, [1])]
    (life,) = timelines(cluster(*moves, MARKED)).lives
    assert list(life.spans(lambda phase: 1 in phase.assignment.replicas)) == [(11 * S, 13 * S), (14 * S, 20 * S)]
    assert list(life.spans(lambda phase: 0 in phase.assignment.replicas)) == [(10 * S, 11 * S)]
