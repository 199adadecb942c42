"""Each excuse of the invariants about controller requests and responses, on both sides of its border."""

import pytest

from pytest_kcontroller.wire import messages as m
from pytest_kcontroller.wire.errors import ErrorCode as E
from tests.tools.histories.audit_script import TOPIC_ID, Script

MESSAGES, FOLLOW = "controller-messages-valid", "brokers-follow-controller"
STATE = {"controller_epoch": 1, "leader": 1, "version": 1, "leader_epoch": 0, "isr": [1, 2]}


def write_state(script):
    script.txn(("create", "/brokers/topics/t/partitions/0/state", STATE))


def update_metadata(script, node, broker_epoch=-1):
    request = m.UpdateMetadataRequest(controller_id=3, controller_epoch=1, broker_epoch=broker_epoch, live_brokers=[])
    return script.send(3, node, request)


def send_unwritten_state(script):
    script.leader_and_isr(1, epoch=7)


def reject_eligible_replicas(script):
    entry = m.AlterPartitionPartition(partition_index=0, leader_epoch=0, new_isr=(1, 2), partition_epoch=0)
    request = m.AlterPartitionRequest(
        broker_id=1, topics=[m.AlterPartitionTopic(topic_id=TOPIC_ID, partitions=[entry])]
    )
    result = m.AlteredPartition(
        partition_index=0, error_code=E.INELIGIBLE_REPLICA, leader_id=0, leader_epoch=0, isr=(), partition_epoch=0
    )
    topics = [m.AlteredTopic(topic_id=TOPIC_ID, partitions=[result])]
    script.send(1, 3, request, 2).respond(m.AlterPartitionResponse(throttle_time_ms=0, error_code=0, topics=topics))


def omit_led_partition(script):
    call = script.send(1, 3, m.ControlledShutdownRequest(broker_id=1))
    call.respond(m.ControlledShutdownResponse(error_code=0, remaining_partitions=[]))


def elect_without_a_write(script):
    result = m.ElectLeadersPartitionResult(partition_id=0, error_code=0, error_message=None)
    results = [m.ReplicaElectionResult(topic="t", partition_result=[result])]
    call = script.send(None, 3, m.ElectLeadersRequest(topic_partitions=None))
    call.respond(m.ElectLeadersResponse(throttle_time_ms=0, replica_election_results=results))


WRONG_STEPS = {
    "sent-state": send_unwritten_state,
    "alter-partition": reject_eligible_replicas,
    "controlled-shutdown": omit_led_partition,
    "elect-leaders": elect_without_a_write,
}
CHANGES = {
    "deleted": lambda script: script.txn(("create", "/admin/delete_topics/t", "")),
    "other deleted": lambda script: script.txn(("create", "/admin/delete_topics/u", "")),
    "reassigned": lambda script: script.assign([1, 2, 3]),
    "rewritten": lambda script: script.assign([1, 2]),
    "new state": write_state,
    "deposed": lambda script: script.txn(("set", "/controller_epoch", "2")),
    "resigned": lambda script: script.event("controller.resigned", 3),
    "broker gone": lambda script: script.txn(session="0x2", kind="close-session"),
    "broker stopping": lambda script: script.send(2, 3, m.ControlledShutdownRequest(broker_id=2)),
}
NEED_REPLICAS = ("alter-partition", "controlled-shutdown", "elect-leaders")


@pytest.mark.parametrize(
    ("change", "excused", "unchecked"),
    [
        ("deleted", WRONG_STEPS, "1 partition state (t), because the topic's deletion had been requested"),
        ("other deleted", (), ""),
        ("reassigned", NEED_REPLICAS, "1 result (t-0), because the partition had been reassigned"),
        ("rewritten", (), ""),
        ("new state", ("controlled-shutdown", "elect-leaders"), ""),
        ("deposed", ("controlled-shutdown", "elect-leaders"), ""),
        ("resigned", WRONG_STEPS, ""),
        ("broker gone", ("alter-partition",), ""),
        ("broker stopping", ("alter-partition",), ""),
    ],
)
@pytest.mark.parametrize("rule", WRONG_STEPS)
def test_a_change_excuses_only_the_rules_that_depend_on_it(rule, change, excused, unchecked):
    script = Script()
    write_state(script)
    for node in (1, 2):
        update_metadata(script, node, broker_epoch=node)
    script.at(2)
    CHANGES[change](script)
    WRONG_STEPS[rule](script)
    assert script.breaks(MESSAGES, rule) == (rule not in excused)
    assert script.unchecked(MESSAGES).partition(", or")[0] == (unchecked if rule in excused else "")


def report(script, error, node=2, partition=0):
    """The node responds to a LeaderAndIsr with this error for the partition."""
    result = m.LeaderAndIsrPartitionError(partition_index=partition, error_code=error)
    topics = [m.LeaderAndIsrTopicError(topic_id=TOPIC_ID, partition_errors=[result])]
    call = script.leader_and_isr(node, partitions=[partition])
    call.respond(m.LeaderAndIsrResponse(error_code=0, topics=topics))


@pytest.mark.parametrize(
    ("partition", "error", "violated"),
    [(0, E.KAFKA_STORAGE_ERROR, False), (1, E.KAFKA_STORAGE_ERROR, True), (0, E.NONE, True)],
)
def test_only_a_replica_that_reported_a_storage_error_is_ineligible(partition, error, violated):
    script = Script()
    write_state(script)
    update_metadata(script, 1, broker_epoch=1)
    report(script, error, partition=partition)
    script.at(2)
    reject_eligible_replicas(script)
    assert script.breaks(MESSAGES, "alter-partition") == violated


def register_again(script):
    script.txn(session="0x2", kind="close-session")
    script.start(2)
    update_metadata(script, 2, broker_epoch=script.last_zxid)


def elect_again(script):
    script.event("controller.resigned", 3)
    script.event("controller.elected", 3, epoch=1)
    for node in (1, 2):
        update_metadata(script, node, broker_epoch=node)


def recover_and_fail(script):
    report(script, E.NONE)
    report(script, E.KAFKA_STORAGE_ERROR)


def recover_as_the_request_arrives(script):
    script.at(2)
    report(script, E.NONE)


AFTER_A_STORAGE_ERROR = {
    "the broker registers again": (register_again, True),
    "a new term begins": (elect_again, True),
    "the replica recovers": (lambda script: report(script, E.NONE), True),
    "it recovers as the request arrives": (recover_as_the_request_arrives, False),
    "it recovers and fails again": (recover_and_fail, False),
    "it reports another error": (lambda script: report(script, E.STALE_CONTROLLER_EPOCH), False),
    "another partition is online": (lambda script: report(script, E.NONE, partition=1), False),
    "another replica is online": (lambda script: report(script, E.NONE, node=1), False),
}


@pytest.mark.parametrize(("change", "violated"), AFTER_A_STORAGE_ERROR.values(), ids=AFTER_A_STORAGE_ERROR)
def test_a_storage_error_excuses_a_rejection_only_while_the_replica_is_offline(change, violated):
    script = Script()
    write_state(script)
    update_metadata(script, 1, broker_epoch=1)
    report(script, E.KAFKA_STORAGE_ERROR)
    script.at(1.5)
    change(script)
    script.at(2)
    reject_eligible_replicas(script)
    assert script.breaks(MESSAGES, "alter-partition") == violated


@pytest.mark.parametrize(("broker_epoch", "error"), [(0, E.NONE), (2, E.STALE_BROKER_EPOCH)])
def test_broker_epochs_are_compared(broker_epoch, error):
    script = Script()
    update_metadata(script, 2, broker_epoch).respond(m.UpdateMetadataResponse(error_code=error))
    assert script.breaks(FOLLOW, "broker-epoch")


@pytest.mark.parametrize(("responded_s", "violated"), [(1, True), (1.001, False)])
def test_the_roles_of_a_held_request_are_not_checked(responded_s, violated):
    script = Script()
    call = script.leader_and_isr(1)
    script.at(responded_s)
    call.respond(m.LeaderAndIsrResponse(error_code=0))
    assert script.breaks(FOLLOW, "role") == violated
    assert ("1 request (node 1), because a fault held" in script.unchecked(FOLLOW)) != violated


@pytest.mark.parametrize(("node", "responded", "violated"), [(1, False, False), (1, True, True), (2, False, True)])
def test_metadata_is_unknown_only_while_an_update_has_no_response(node, responded, violated):
    script, accepted = Script(), m.UpdateMetadataResponse(error_code=0)
    update_metadata(script, 1).respond(accepted)
    call = update_metadata(script, node)
    if responded:
        call.respond(accepted)
    script.send(None, 1, m.MetadataRequest(topics=[])).respond(
        m.MetadataResponse(brokers=[], controller_id=9, topics=[])
    )
    assert script.breaks(FOLLOW, "metadata") == violated
    assert ("1 metadata response (node 1), because" in script.unchecked(FOLLOW)) != violated


def update_of(epoch, partitions):
    state = {"controller_epoch": epoch, "leader": 1, "leader_epoch": 0, "zk_version": 0, "isr": (1,), "replicas": (1,)}
    entries = [
        m.UpdateMetadataPartitionState(partition_index=number, offline_replicas=(), **state)
        for number in range(partitions)
    ]
    topics = [m.UpdateMetadataTopicState(topic_name="t", topic_id=TOPIC_ID, partition_states=entries)]
    return m.UpdateMetadataRequest(
        controller_id=3, controller_epoch=epoch, broker_epoch=-1, live_brokers=[], topic_states=topics[:partitions]
    )


LATER_UPDATES = {
    "the next controller's partitions": (1, [(2, 0), (2, 1)], True),
    "only its brokers": (1, [(2, 0)], False),
    "only the first part of its partitions": (1, [(2, 1000)], False),
    "all parts": (1, [(2, 1000), (2, 1)], True),
    "the same controller's partitions": (1, [(1, 1)], False),
    "brokers after brokers": (0, [(2, 0)], True),
}
"""The partitions of the request without a response, each later one's epoch and partitions, and whether it is checked."""


@pytest.mark.parametrize(("partitions", "later", "violated"), LATER_UPDATES.values(), ids=LATER_UPDATES)
def test_metadata_is_checked_again_once_a_later_controller_has_replaced_it(partitions, later, violated):
    script = Script()
    script.send(3, 1, update_of(1, partitions))
    for epoch, count in later:
        script.send(3, 1, update_of(epoch, count)).respond(m.UpdateMetadataResponse(error_code=0))

    wrong = m.MetadataResponse(brokers=[], controller_id=9, topics=[])
    script.send(None, 1, m.MetadataRequest(topics=[])).respond(wrong)

    assert script.breaks(FOLLOW, "metadata") == violated
