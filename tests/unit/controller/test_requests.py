"""Admin requests as they are on the wire. Source: kafka.server.KafkaApis (3.9)."""

import pytest

from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    ElectLeadersRequest,
    ElectLeadersTopic,
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsTopics,
)
from pytest_kcontroller.zookeeper.session import Create
from pytest_kcontroller.zookeeper.znodes import REASSIGN_PARTITIONS, encode_reassignments
from tests.tools.controller_box import partition
from tests.tools.elections import led_by_second

FIRST_AND_LAST = [ElectLeadersTopic(topic="t", partitions=(0, 2))]


def elect_leaders(box, topics, election_type=0):
    """Returns the top-level error, and each partition's."""
    response = box.ask(ElectLeadersRequest(election_type=election_type, topic_partitions=topics)).result()
    results = [result for topic in response.replica_election_results for result in topic.partition_result]
    return response.error_code, {result.partition_id: result.error_code for result in results}


def test_elect_leaders_responds_for_each_requested_partition(box):
    led_by_second(box)
    assert elect_leaders(box, FIRST_AND_LAST) == (ErrorCode.NONE, {0: ErrorCode.NONE, 2: ErrorCode.ELECTION_NOT_NEEDED})


def test_elect_leaders_for_all_partitions_omits_those_that_needed_no_election(box):
    led_by_second(box)
    assert elect_leaders(box, None) == (ErrorCode.NONE, {0: ErrorCode.NONE, 1: ErrorCode.NONE})


@pytest.mark.parametrize(("election_type", "error"), [(0, ErrorCode.NOT_CONTROLLER), (2, ErrorCode.INVALID_REQUEST)])
def test_elect_leaders_repeats_a_top_level_error_for_each_partition(box, election_type, error):
    led_by_second(box)
    box.depose()
    assert elect_leaders(box, FIRST_AND_LAST, election_type) == (error, {0: error, 2: error})
    assert elect_leaders(box, None, election_type) == (error, {})


@pytest.mark.parametrize(
    ("topics", "listed"),
    [(None, [0, 1]), ([ListPartitionReassignmentsTopics(name="t", partition_indexes=(1, 2))], [1])],
)
def test_list_partition_reassignments(box, topics, listed):
    led_by_second(box)
    box.write(Create(REASSIGN_PARTITIONS, encode_reassignments({partition("t-0"): (2, 3), partition("t-1"): (2, 3)})))
    (topic,) = box.ask(ListPartitionReassignmentsRequest(topics=topics)).result().topics
    assert [entry.partition_index for entry in topic.partitions] == listed
    for entry in topic.partitions:
        assert (entry.replicas, entry.adding_replicas, entry.removing_replicas) == ((2, 3, 1), (3,), (1,))
