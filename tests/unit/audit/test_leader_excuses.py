"""Each excuse of the invariants about leaders, on both sides of its border."""

import pytest

from kcontroller_chaos.audit.leader import offsets
from kcontroller_chaos.audit.leader.report import ERRORS, IN_TIME, ISR, RESPONSES
from kcontroller_chaos.effects import Halt, LinkCut, LogDirOffline, Pause
from pytest_kcontroller.wire import messages as m
from pytest_kcontroller.wire.errors import ErrorCode as E
from pytest_kcontroller.wire.records import with_max_timestamp
from tests.tools.histories.audit_script import TOPIC_ID, Script, batch, fetched

IDEMPOTENT = {"producer_id": 1, "producer_epoch": 0, "base_sequence": 0}
DAMAGED = "1 replica (t-0 on broker 1), because a power failure had damaged the log's metadata file"


def leading(**settings):
    script = Script(**settings)
    script.role(1, epoch=1, partitions=(0, 1))
    script.create_log(1)
    return script


def produce(script, data=None, acks=1, count=1):
    entries = [m.PartitionProduceData(index=number, records=data or batch()) for number in range(count)]
    topics = [m.TopicProduceData(name="t", partition_data=entries)]
    return script.send(None, 1, m.ProduceRequest(acks=acks, timeout_ms=60_000, topic_data=topics))


def produced(*errors):
    results = [m.PartitionProduceResponse(index=at, error_code=one, base_offset=0) for at, one in enumerate(errors)]
    return m.ProduceResponse(responses=[m.TopicProduceResponse(name="t", partition_responses=results)])


def write(script, offset=0, **fields):
    call = produce(script, batch(**fields), acks=-1)
    script.append(1, batch(offset, 1, **fields))
    return call


def list_offsets(script, timestamp, *errors):
    entries = [m.ListOffsetsPartition(partition_index=at, timestamp=timestamp) for at in range(len(errors))]
    request = m.ListOffsetsRequest(replica_id=-1, topics=[m.ListOffsetsTopic(name="t", partitions=entries)])
    results = [
        m.ListOffsetsPartitionResponse(partition_index=at, error_code=one, offset=7) for at, one in enumerate(errors)
    ]
    response = m.ListOffsetsResponse(topics=[m.ListOffsetsTopicResponse(name="t", partitions=results)])
    return script.send(None, 1, request), response


def request_isr(script, isr):
    entry = m.AlterPartitionPartition(partition_index=0, leader_epoch=1, new_isr=isr, partition_epoch=0)
    topics = [m.AlterPartitionTopic(topic_id=TOPIC_ID, partitions=[entry])]
    return script.send(1, 3, m.AlterPartitionRequest(broker_id=1, topics=topics), 2)


def altered(isr=(), error=E.NONE):
    fields = {"leader_id": 1, "leader_epoch": 1, "isr": isr, "partition_epoch": 0}
    partitions = [m.AlteredPartition(partition_index=0, error_code=error, **fields)]
    topic = m.AlteredTopic(topic_id=TOPIC_ID, partitions=partitions)
    return m.AlterPartitionResponse(throttle_time_ms=0, error_code=0, topics=[topic])


def rule_of(error):
    return error.name.lower().replace("_", "-")


# --- stopping and failed disks


@pytest.mark.parametrize(("node", "stopped_s", "violated"), [(1, 2, False), (1, 2.001, True), (2, 2, True)])
def test_a_broker_leads_nothing_for_one_session_timeout_before_it_stops(node, stopped_s, violated):
    script = leading()
    script.fetch(None).respond(fetched(E.NOT_LEADER_OR_FOLLOWER))
    script.at(stopped_s)
    script.event("node.stopping", node, node=node, error="")
    assert script.breaks(ERRORS, "not-leader-or-follower") == violated


@pytest.mark.parametrize(
    ("error", "violated", "unchecked"),
    [
        (E.NOT_LEADER_OR_FOLLOWER, False, "1 step that only a delay can explain, because `timed_invariants` is off"),
        (E.FENCED_LEADER_EPOCH, True, ""),
    ],
)
def test_without_timed_invariants_only_findings_that_depend_on_time_are_dropped(error, violated, unchecked):
    script = leading(timed=False)
    script.fetch(None).respond(fetched(error))
    assert (script.breaks(ERRORS, rule_of(error)), script.unchecked(ERRORS)) == (violated, unchecked)


@pytest.mark.parametrize(
    ("node", "effect", "version", "error", "violated"),
    [
        (1, Halt(), 12, E.KAFKA_STORAGE_ERROR, False),
        (1, LogDirOffline(), 12, E.KAFKA_STORAGE_ERROR, False),
        (2, Halt(), 12, E.KAFKA_STORAGE_ERROR, True),
        (1, LinkCut(link="data"), 12, E.KAFKA_STORAGE_ERROR, True),
        (1, Halt(), 5, E.NOT_LEADER_OR_FOLLOWER, False),
        (1, Halt(), 6, E.NOT_LEADER_OR_FOLLOWER, True),
        (2, Halt(), 5, E.NOT_LEADER_OR_FOLLOWER, True),
    ],
)
def test_a_storage_error_needs_a_fault_on_that_disk(node, effect, version, error, violated):
    script = leading()
    script.fault(effect, node=node)
    script.fetch(None, version=version).respond(fetched(error))
    script.at(2)
    assert script.breaks(ERRORS, rule_of(error)) == violated


@pytest.mark.parametrize("healed", [False, True])
def test_a_disk_fault_excuses_a_new_process_only_until_its_healing(healed):
    script = Script()
    script.fault(Halt(), node=1)
    if healed:
        script.heal(1)
    script.start(1)
    script.role(1)
    script.fetch(None).respond(fetched(E.KAFKA_STORAGE_ERROR))
    script.at(2)
    assert script.breaks(ERRORS, "kafka-storage-error") == healed


@pytest.mark.parametrize(
    ("errors", "responded_s", "violated"),
    [
        ((E.NONE, E.KAFKA_STORAGE_ERROR), 1, False),
        ((E.FENCED_LEADER_EPOCH, E.KAFKA_STORAGE_ERROR), 1, False),
        ((E.NONE, E.KAFKA_STORAGE_ERROR), 1.001, True),
        ((E.FENCED_LEADER_EPOCH, E.KAFKA_STORAGE_ERROR), 1.001, True),
        ((E.KAFKA_STORAGE_ERROR, E.NONE), 1, True),
    ],
)
@pytest.mark.parametrize("api", ["Fetch", "ListOffsets"])
def test_only_the_results_before_a_failed_read_predate_the_failure(api, errors, responded_s, violated):
    script = leading(log_dirs=2)
    call, response = (
        (script.fetch(None, count=2), fetched(*errors)) if api == "Fetch" else list_offsets(script, 0, *errors)
    )
    script.event("broker.log-dir-offline", 1, directory="log-dir-0", partitions=["t-0", "t-1"])
    script.at(responded_s)
    call.respond(response)
    invariant, rule = (RESPONSES, "missing-error") if E.NONE in errors else (ERRORS, "fenced-leader-epoch")
    assert script.breaks(invariant, rule) == violated
    assert ("1 result (t-0), because a log directory failed" in script.unchecked(invariant)) != violated


@pytest.mark.parametrize(
    ("file", "then", "violated"),
    [
        ("t-0/partition.metadata", "", False),
        ("t-1/partition.metadata", "", True),
        ("t-0/partition.metadata", "wipe", True),
        ("t-0/partition.metadata", "new log", False),
        ("t-0/partition.metadata", "new log and epoch", True),
    ],
)
def test_a_damaged_metadata_file_excuses_its_replica_until_the_model_knows_the_log(file, then, violated):
    script = Script()
    script.disk(1, "lose", file)
    if then == "wipe":
        script.disk(1, "wipe")
    script.role(1)
    if "new log" in then:
        script.create_log(1)
    if "epoch" in then:
        script.role(1, epoch=1)
    produce(script).respond(produced(E.NOT_ENOUGH_REPLICAS))
    assert script.breaks(ERRORS, "not-enough-replicas") == violated
    assert violated or {script.unchecked(name) for name in (ERRORS, RESPONSES, ISR)} == {DAMAGED}


# --- configs and clocks


@pytest.mark.parametrize(
    ("error", "cut", "at_s", "violated"),
    [
        (E.MESSAGE_TOO_LARGE, None, 3.1, False),
        (E.MESSAGE_TOO_LARGE, None, 3.101, True),
        (E.MESSAGE_TOO_LARGE, 1, 9, False),
        (E.MESSAGE_TOO_LARGE, 2, 9, True),
        (E.OUT_OF_ORDER_SEQUENCE_NUMBER, 1, 9, True),
    ],
)
def test_an_earlier_config_explains_its_errors_until_the_broker_could_read_the_new_one(error, cut, at_s, violated):
    script = leading()
    script.configure({"max.message.bytes": "10"})
    script.at(3)
    if cut:
        script.fault(LinkCut(link="zookeeper"), node=cut)
    script.configure({})
    script.at(at_s)
    produce(script).respond(produced(error))
    script.at(10)
    assert script.breaks(ERRORS, rule_of(error)) == violated


@pytest.mark.parametrize(("later", "violated"), [({}, True), ("corrupt", False)])
def test_a_corrupt_config_does_not_replace_the_earlier_one(later, violated):
    script = leading()
    script.configure({"max.message.bytes": "10"})
    script.configure(later)
    script.at(9)
    produce(script).respond(produced(E.MESSAGE_TOO_LARGE))
    assert script.breaks(ERRORS, "message-too-large") == violated


@pytest.mark.parametrize(("fields", "violated"), [({}, False), (IDEMPOTENT, True)])
def test_an_unread_config_explains_an_oversized_append_but_no_duplicate(fields, violated):
    script = leading()
    script.fault(LinkCut(link="zookeeper"), node=1)
    script.configure({"max.message.bytes": "10"})
    script.at(9)
    for offset in (0, 1):
        write(script, offset, **fields)
    assert script.breaks(RESPONSES, "append") == violated


@pytest.mark.parametrize("resigned", [False, True])
def test_an_unread_config_explains_no_acknowledgement_after_a_lost_leadership(resigned):
    script = leading()
    script.fault(LinkCut(link="zookeeper"), node=1)
    script.configure({"min.insync.replicas": "2"})
    call = write(script)
    if resigned:
        script.role(1, leader=2, epoch=2)
        script.role(1, epoch=3)
    call.respond(produced(E.NONE))
    assert script.breaks(RESPONSES, "acks-all") == resigned


@pytest.mark.parametrize(("max_timestamp", "violated"), [(1, False), (7, True)])
def test_an_append_is_compared_with_the_request_that_has_its_records(max_timestamp, violated):
    script = leading()
    produce(script, batch(value=b"a", delays_ms=[1]))
    produce(script, batch(value=b"b", delays_ms=[7]))
    stored = batch(0, 1, value=b"a", delays_ms=[1])
    script.append(1, with_max_timestamp(stored, max_timestamp, log_append_time=False))
    assert script.breaks(RESPONSES, "append") == violated


@pytest.mark.parametrize(("node", "violated"), [(1, False), (2, True)])
def test_a_clock_jump_excuses_the_append_times_of_its_broker(node, violated):
    script = leading()
    script.configure({"message.timestamp.type": "LogAppendTime"})
    script.fault(node=node, kind="clock_jump")
    script.at(9)
    produce(script)
    script.append(1, with_max_timestamp(batch(0, 1), 5, log_append_time=True))
    assert script.breaks(RESPONSES, "append") == violated
    assert ("1 log append time (t-0)" in script.unchecked(RESPONSES)) != violated


@pytest.mark.parametrize(("batches", "violated"), [(2, True), (3, False)])
def test_a_lookup_by_timestamp_is_skipped_only_in_a_long_log(monkeypatch, batches, violated):
    monkeypatch.setattr(offsets, "_MAX_SEARCHED_BATCHES", 2)
    script = leading()
    for offset in range(batches):
        write(script, offset)
    script.at(9)
    call, response = list_offsets(script, 0, E.NONE)
    call.respond(response)
    assert script.breaks(RESPONSES, "list-offsets-result") == violated
    assert ("1 timestamp lookup (t-0)" in script.unchecked(RESPONSES)) != violated


@pytest.mark.parametrize("has_config", [False, True])
def test_errors_for_several_partitions_are_checked_once_the_broker_has_the_config(has_config):
    script = leading()
    if has_config:
        produce(script)
        script.append(1, batch(0, 1))
    produce(script, count=2).respond(produced(E.INVALID_RECORD, E.INVALID_RECORD))
    assert script.breaks(ERRORS, "invalid-record") == has_config


# --- deadlines and the ISR


@pytest.mark.parametrize(
    ("paused", "responded_s", "violated"), [(2, 1.51, False), (2, 1.511, True), (1, 3.01, False), (1, 3.011, True)]
)
def test_only_its_own_pause_delays_a_brokers_response(paused, responded_s, violated):
    script = leading()
    call = script.fetch(None)
    script.fault(Pause(), node=paused)
    script.at(min(3, responded_s))
    script.heal(paused)
    script.at(responded_s)
    call.respond(fetched(E.NONE))
    assert script.breaks(IN_TIME, "fetch-delayed") == violated


@pytest.mark.parametrize(
    ("rule", "node", "link", "ended_s", "violated"),
    [
        ("follower-not-removed", 1, "control", 9, False),
        ("follower-not-removed", 3, "zookeeper", 9, False),
        ("follower-not-removed", 2, "control", 9, True),
        ("follower-not-removed", 1, "data", 4.1, False),
        ("follower-not-removed", 1, "data", 4.101, True),
        ("follower-not-notified", 2, "data", 9, False),
        ("follower-not-notified", 3, "data", 9, True),
        ("follower-not-notified", 1, "control", 2.6, False),
        ("follower-not-notified", 1, "control", 2.601, True),
    ],
)
def test_a_leaders_request_is_due_while_its_link_works(rule, node, link, ended_s, violated):
    script = leading(config={"replica.lag.time.max.ms": 1000})
    script.event("broker.metadata", 1, brokers=[1, 2, 3])
    script.fault(LinkCut(link=link), node=node)
    script.at(ended_s)
    assert script.breaks(IN_TIME, rule) == violated


@pytest.mark.parametrize(
    ("error", "violated"), [(None, False), (E.FENCED_LEADER_EPOCH, False), (E.UNKNOWN_SERVER_ERROR, True)]
)
def test_no_retry_is_due_before_the_response_or_after_a_rejection_as_stale(error, violated):
    script = leading()
    call = request_isr(script, (1,))
    if error is not None:
        call.respond(altered(error=error))
    script.at(9)
    assert script.breaks(IN_TIME, "isr-change-not-retried") == violated


@pytest.mark.parametrize(("log_dirs", "violated"), [(1, True), (2, False)])
def test_the_follower_of_an_idle_partition_can_be_offline_only_with_several_directories(log_dirs, violated):
    script = Script(log_dirs=log_dirs)
    script.role(1, epoch=1)
    request_isr(script, (1,))
    assert script.breaks(ISR, "removal") == violated


@pytest.mark.parametrize("is_read", [False, True])
def test_a_response_on_a_closed_connection_completes_the_change_only_if_it_is_read(is_read):
    script = leading()
    call = request_isr(script, (1,))
    if is_read:
        call.respond(altered((1,)), closes=True)
    script.reconnect(1, 3)
    request_isr(script, (1, 2))
    assert script.breaks(ISR, "change-while-pending") != is_read


@pytest.mark.parametrize(("offset", "violated"), [(0, False), (1, True)])
def test_a_new_log_waits_for_a_follower_outside_the_isr_only_once_it_has_caught_up(offset, violated):
    script = Script()
    script.event("broker.metadata", 1, brokers=[1, 2, 3])
    script.role(1, epoch=1)
    request_isr(script, (1,)).respond(altered((1,)))
    script.create_log(1)
    write(script, 0)
    script.fetch(2, offset)
    write(script, 1)
    script.fetch(None, 2).respond(fetched(E.NONE, high_watermark=2))
    assert script.breaks(RESPONSES, "high-watermark-too-high") == violated
