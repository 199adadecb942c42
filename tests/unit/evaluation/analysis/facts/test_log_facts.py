"""What the replay of ZooKeeper's log finds about sessions, registrations, terms, states and configs."""

import pytest

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import FOREVER
from tests.tools.histories.cluster_duties import (
    CONTROLLER,
    STATE,
    TOOL,
    TOPIC,
    cluster,
    delete,
    dies,
    elected,
    request,
    state,
    topic,
)
from tests.tools.histories.events import S
from tests.tools.histories.service_events import create, expired, opened, put, txn

REGISTRATION = "/brokers/ids/1"
TENURES = {
    "its session ends": (dies(20, 1), 20 * S, FOREVER),
    "another session ends": (dies(20, 2), FOREVER, FOREVER),
    "ZooKeeper is wiped": (txn(20, "0x0", "wipe"), 20 * S, FOREVER),
    "its node deletes it": (delete(20, "0xa1", REGISTRATION), 20 * S, FOREVER),
    "its node writes it": (put(20, "0xa1", REGISTRATION), FOREVER, FOREVER),
    "a tool deletes it": (delete(20, TOOL, REGISTRATION), 20 * S, 20 * S),
    "a tool writes it": (put(20, TOOL, REGISTRATION), FOREVER, 20 * S),
}


@pytest.mark.parametrize(("event", "end_us", "edited_us"), TENURES.values(), ids=TENURES)
def test_what_ends_or_edits_a_registration(event, end_us, edited_us):
    (tenure,) = facts_of(cluster(event)).brokers[1]
    assert tenure.end_us == end_us
    assert tenure.edited_us == edited_us


def test_an_expiry_counts_as_the_deletion_of_its_znodes():
    expiry = dies(20, 0)
    facts = facts_of(cluster(expiry))
    assert [change.write.path for change in facts.changes if change.deleted] == ["/brokers/ids/0", "/controller"]
    assert facts.controllers[0].end_zxid == expiry["zxid"]


def test_a_persistent_registration_outlives_its_session():
    (tenure,) = facts_of(cluster(request(10, "/brokers/ids/9"), expired(20, TOOL))).brokers[9]
    assert tenure.node is None
    assert tenure.end_us == FOREVER


def test_only_the_sessions_of_nodes_are_listed():
    assert facts_of(cluster(opened(0, "0xa1"), opened(10, TOOL))).opened == {1: [(0, "0xa1")]}


ELECTIONS = {
    "one transaction": ([elected(20, node=1, epoch=2)], 2),
    "two transactions": ([create(19, "0xa1", "/controller"), put(20, "0xa1", "/controller_epoch", "2")], None),
    "no node": ([elected(20, node=9, epoch=2)], None),
}


@pytest.mark.parametrize(("events", "epoch"), ELECTIONS.values(), ids=ELECTIONS)
def test_a_term_has_the_epoch_that_its_node_wrote_in_the_election(events, epoch):
    facts = facts_of(cluster(dies(10, 0), *events))
    assert [term.epoch for term in facts.controllers] == [1, epoch]
    assert list(facts.epochs.values()) == [1, 2]


TAMPERING = {
    "a tool writes the epoch": (put(20, TOOL, "/controller_epoch", "7"), 20 * S),
    "a node writes the epoch": (put(20, "0xa1", "/controller_epoch", "7"), FOREVER),
    "a tool deletes a parent": (delete(20, TOOL, "/brokers/topics"), 20 * S),
    "a tool creates a parent": (request(20, "/brokers/topics"), FOREVER),
    "a tool deletes its own znode": (delete(20, TOOL, "/mine"), FOREVER),
}


@pytest.mark.parametrize(("event", "tampered_us"), TAMPERING.values(), ids=TAMPERING)
def test_what_counts_as_tampering(event, tampered_us):
    assert facts_of(cluster(event)).tampered_us == tampered_us


@pytest.mark.parametrize("path", ["/mine/state", "/brokers/ids/mine", "/config/changes/config_change_0000000000"])
def test_a_znode_that_means_nothing_to_kafka_is_no_change(path):
    assert facts_of(cluster(request(20, path, "{"))).changes == facts_of(cluster()).changes


def test_a_state_knows_its_predecessor_and_the_assignments_of_its_time():
    facts = facts_of(cluster(state(10, 1, [1]), topic(11, [1, 2]), state(12, 2, [2]), delete(13, TOOL, TOPIC)))
    first, second = facts.states
    assert first.assignments == {}
    assert second.assignments[0].replicas == (1, 2)
    assert second.before.leader == 1
    assert second.last_readable is first
    assert [change.deleted for change in facts.topics] == [False, True]


def test_the_last_readable_state_survives_garbage_but_not_a_deletion():
    garbage = put(11, TOOL, STATE, "{")
    run = cluster(state(10, 1, [1]), garbage, state(12, 2, [2]), delete(13, CONTROLLER, STATE), state(14, 1, [1]))
    first, _, repaired, _, recreated = facts_of(run).states
    assert repaired.before is None
    assert repaired.last_readable is first
    assert recreated.last_readable is None


def test_the_partition_epoch_is_the_version_of_the_znode():
    update = state(11, 1, [1])
    creation = request(10, STATE, update["ops"][0]["data"])
    assert [change.state.partition_epoch for change in facts_of(cluster(creation, update)).states] == [0, 1]


@pytest.mark.parametrize(
    ("data", "values"), [(None, {}), ("{", None), ('{"version":1,"config":{"a":"b"}}', {"a": "b"})]
)
def test_a_config_without_data_is_empty_and_not_unreadable(data, values):
    (change,) = facts_of(cluster(request(10, "/config/topics/t", data))).configs_for("t")
    assert change.values == values
