"""Builds the responses in which a client receives an injected error."""

from collections.abc import Collection, Mapping
from copy import deepcopy
from typing import Any

from pytest_kcontroller.infra.kafka_relay.calls import Call
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import client_apis as messages
from pytest_kcontroller.wire.rejections import error_response

_FIRST_GROUP_ERROR_VERSION = 2
"""Before this version, only the partitions of an OffsetFetch response have an error."""


def refusal(call: Call, error: ErrorCode) -> Any:
    """Returns a response in which the whole request has failed. Clients expect an entry for each partition."""
    response: Any = error_response(call.response_type, error)
    match call.name:
        case "OffsetCommit":
            types = messages.OffsetCommitResponseTopic, messages.OffsetCommitResponsePartition
            response.topics = [_refused_commit(topic, error, *types) for topic in call.request.topics]
        case "TxnOffsetCommit":
            txn_types = messages.TxnOffsetCommitResponseTopic, messages.TxnOffsetCommitResponsePartition
            response.topics = [_refused_commit(topic, error, *txn_types) for topic in call.request.topics]
        case "AddPartitionsToTxn":
            response.results = [_refused_addition(topic, error) for topic in call.request.topics]
        case "InitProducerId":
            response.producer_epoch = -1
    return response


def _refused_commit(topic: Any, error: ErrorCode, topic_type: type, entry_type: type) -> Any:
    entries = [entry_type(partition_index=entry.partition_index, error_code=error) for entry in topic.partitions]
    return topic_type(name=topic.name, topic_id=topic.topic_id, partitions=entries)


def _refused_addition(topic: Any, error: ErrorCode) -> Any:
    entry_type = messages.AddPartitionsToTxnPartitionResult
    entries = [entry_type(partition_index=number, partition_error_code=error) for number in topic.partitions]
    return messages.AddPartitionsToTxnTopicResult(name=topic.name, results_by_partition=entries)


def replace_success(call: Call, response: Any, error: ErrorCode, partitions: Collection[str]) -> Any:
    """Returns the broker's response with the error in the place of a success."""
    response = deepcopy(response)  # the decoder shares the partitions of Fetch responses
    selected = [entry for name, entry in call.partitions(response) if name in partitions]
    match call.name:
        case "Produce":
            for entry in selected:
                entry.error_code = error
        case "Fetch":
            for entry in selected:
                entry.error_code = error
                entry.records = b""
                entry.aborted_transactions = None
                entry.high_watermark = entry.last_stable_offset = entry.log_start_offset = -1
        case "FindCoordinator":
            for entry in (response, *response.coordinators):
                entry.error_code = error
                entry.host = ""
                entry.node_id = entry.port = -1
        case "OffsetFetch" if call.version >= _FIRST_GROUP_ERROR_VERSION:
            for entry in (response, *response.groups):
                entry.error_code = error
                entry.topics = []
        case "OffsetFetch":
            for entry in (entry for topic in response.topics for entry in topic.partitions):
                entry.error_code = error
                entry.committed_offset = -1
        case _:
            return refusal(call, error)
    return response


def with_refused_batches(call: Call, response: Any, errors: Mapping[str, ErrorCode]) -> Any:
    """Adds the refused partitions of a Produce request to the response for the others, which may be None."""
    response = response or messages.ProduceResponse(responses=[])
    results = dict(call.partitions(response))
    response.responses = []
    for topic in call.request.topic_data:
        entries = []
        for data in topic.partition_data:
            name = f"{call.topic_name(topic)}-{data.index}"
            if name in errors:
                entries.append(
                    messages.PartitionProduceResponse(index=data.index, error_code=errors[name], base_offset=-1)
                )
            elif name in results:
                entries.append(results[name])
        result = messages.TopicProduceResponse(name=topic.name, topic_id=topic.topic_id, partition_responses=entries)
        response.responses.append(result)
    return response
