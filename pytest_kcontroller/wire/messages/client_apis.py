# Generated from wire/schemas by `make generated`. Do not edit.
"""The requests and responses that the relay reads, and the table of their APIs."""

from collections.abc import Mapping

from pytest_kcontroller.wire.message import Api
from pytest_kcontroller.wire.messages.add_offsets_to_txn_request import AddOffsetsToTxnRequest
from pytest_kcontroller.wire.messages.add_offsets_to_txn_response import AddOffsetsToTxnResponse
from pytest_kcontroller.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
)
from pytest_kcontroller.wire.messages.add_partitions_to_txn_response import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopicResult,
)
from pytest_kcontroller.wire.messages.consumer_group_heartbeat_request import (
    ConsumerGroupHeartbeatRequest,
    OwnedTopicPartitions,
)
from pytest_kcontroller.wire.messages.consumer_group_heartbeat_response import (
    AssignedTopicPartitions,
    Assignment,
    ConsumerGroupHeartbeatResponse,
)
from pytest_kcontroller.wire.messages.end_txn_request import EndTxnRequest
from pytest_kcontroller.wire.messages.end_txn_response import EndTxnResponse
from pytest_kcontroller.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic, ForgottenTopic
from pytest_kcontroller.wire.messages.fetch_response import (
    AbortedTransaction,
    DivergingEpoch,
    FetchableTopicResponse,
    FetchCurrentLeader,
    FetchedPartition,
    FetchNodeEndpoint,
    FetchResponse,
    SnapshotId,
)
from pytest_kcontroller.wire.messages.find_coordinator_request import FindCoordinatorRequest
from pytest_kcontroller.wire.messages.find_coordinator_response import Coordinator, FindCoordinatorResponse
from pytest_kcontroller.wire.messages.heartbeat_request import HeartbeatRequest
from pytest_kcontroller.wire.messages.heartbeat_response import HeartbeatResponse
from pytest_kcontroller.wire.messages.init_producer_id_request import InitProducerIdRequest
from pytest_kcontroller.wire.messages.init_producer_id_response import InitProducerIdResponse
from pytest_kcontroller.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from pytest_kcontroller.wire.messages.join_group_response import JoinGroupResponse, JoinGroupResponseMember
from pytest_kcontroller.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from pytest_kcontroller.wire.messages.leave_group_response import LeaveGroupResponse, MemberResponse
from pytest_kcontroller.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from pytest_kcontroller.wire.messages.list_offsets_response import (
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pytest_kcontroller.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from pytest_kcontroller.wire.messages.metadata_response import (
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
)
from pytest_kcontroller.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pytest_kcontroller.wire.messages.offset_commit_response import (
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from pytest_kcontroller.wire.messages.offset_fetch_request import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
)
from pytest_kcontroller.wire.messages.offset_fetch_response import (
    OffsetFetchResponse,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
)
from pytest_kcontroller.wire.messages.produce_request import PartitionProduceData, ProduceRequest, TopicProduceData
from pytest_kcontroller.wire.messages.produce_response import (
    BatchIndexAndErrorMessage,
    PartitionProduceResponse,
    ProduceCurrentLeader,
    ProduceNodeEndpoint,
    ProduceResponse,
    TopicProduceResponse,
)
from pytest_kcontroller.wire.messages.sync_group_request import SyncGroupRequest, SyncGroupRequestAssignment
from pytest_kcontroller.wire.messages.sync_group_response import SyncGroupResponse
from pytest_kcontroller.wire.messages.txn_offset_commit_request import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
)
from pytest_kcontroller.wire.messages.txn_offset_commit_response import (
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)

__all__ = [
    "CLIENT_APIS",
    "AbortedTransaction",
    "AddOffsetsToTxnRequest",
    "AddOffsetsToTxnResponse",
    "AddPartitionsToTxnPartitionResult",
    "AddPartitionsToTxnRequest",
    "AddPartitionsToTxnResponse",
    "AddPartitionsToTxnTopic",
    "AddPartitionsToTxnTopicResult",
    "AssignedTopicPartitions",
    "Assignment",
    "BatchIndexAndErrorMessage",
    "ConsumerGroupHeartbeatRequest",
    "ConsumerGroupHeartbeatResponse",
    "Coordinator",
    "DivergingEpoch",
    "EndTxnRequest",
    "EndTxnResponse",
    "FetchCurrentLeader",
    "FetchNodeEndpoint",
    "FetchPartition",
    "FetchRequest",
    "FetchResponse",
    "FetchTopic",
    "FetchableTopicResponse",
    "FetchedPartition",
    "FindCoordinatorRequest",
    "FindCoordinatorResponse",
    "ForgottenTopic",
    "HeartbeatRequest",
    "HeartbeatResponse",
    "InitProducerIdRequest",
    "InitProducerIdResponse",
    "JoinGroupRequest",
    "JoinGroupRequestProtocol",
    "JoinGroupResponse",
    "JoinGroupResponseMember",
    "LeaveGroupRequest",
    "LeaveGroupResponse",
    "ListOffsetsPartition",
    "ListOffsetsPartitionResponse",
    "ListOffsetsRequest",
    "ListOffsetsResponse",
    "ListOffsetsTopic",
    "ListOffsetsTopicResponse",
    "MemberIdentity",
    "MemberResponse",
    "MetadataRequest",
    "MetadataRequestTopic",
    "MetadataResponse",
    "MetadataResponseBroker",
    "MetadataResponsePartition",
    "MetadataResponseTopic",
    "OffsetCommitRequest",
    "OffsetCommitRequestPartition",
    "OffsetCommitRequestTopic",
    "OffsetCommitResponse",
    "OffsetCommitResponsePartition",
    "OffsetCommitResponseTopic",
    "OffsetFetchRequest",
    "OffsetFetchRequestGroup",
    "OffsetFetchRequestTopic",
    "OffsetFetchRequestTopics",
    "OffsetFetchResponse",
    "OffsetFetchResponseGroup",
    "OffsetFetchResponsePartition",
    "OffsetFetchResponsePartitions",
    "OffsetFetchResponseTopic",
    "OffsetFetchResponseTopics",
    "OwnedTopicPartitions",
    "PartitionProduceData",
    "PartitionProduceResponse",
    "ProduceCurrentLeader",
    "ProduceNodeEndpoint",
    "ProduceRequest",
    "ProduceResponse",
    "SnapshotId",
    "SyncGroupRequest",
    "SyncGroupRequestAssignment",
    "SyncGroupResponse",
    "TopicProduceData",
    "TopicProduceResponse",
    "TxnOffsetCommitRequest",
    "TxnOffsetCommitRequestPartition",
    "TxnOffsetCommitRequestTopic",
    "TxnOffsetCommitResponse",
    "TxnOffsetCommitResponsePartition",
    "TxnOffsetCommitResponseTopic",
]

CLIENT_APIS: Mapping[int, Api] = {
    0: Api(
        key=0,
        name="PRODUCE",
        request=ProduceRequest,
        response=ProduceResponse,
        min_version=0,
        max_version=13,
        flexible_from=9,
    ),
    1: Api(
        key=1,
        name="FETCH",
        request=FetchRequest,
        response=FetchResponse,
        min_version=0,
        max_version=18,
        flexible_from=12,
    ),
    2: Api(
        key=2,
        name="LIST_OFFSETS",
        request=ListOffsetsRequest,
        response=ListOffsetsResponse,
        min_version=0,
        max_version=11,
        flexible_from=6,
    ),
    3: Api(
        key=3,
        name="METADATA",
        request=MetadataRequest,
        response=MetadataResponse,
        min_version=0,
        max_version=13,
        flexible_from=9,
    ),
    8: Api(
        key=8,
        name="OFFSET_COMMIT",
        request=OffsetCommitRequest,
        response=OffsetCommitResponse,
        min_version=0,
        max_version=10,
        flexible_from=8,
    ),
    9: Api(
        key=9,
        name="OFFSET_FETCH",
        request=OffsetFetchRequest,
        response=OffsetFetchResponse,
        min_version=0,
        max_version=10,
        flexible_from=6,
    ),
    10: Api(
        key=10,
        name="FIND_COORDINATOR",
        request=FindCoordinatorRequest,
        response=FindCoordinatorResponse,
        min_version=0,
        max_version=6,
        flexible_from=3,
    ),
    11: Api(
        key=11,
        name="JOIN_GROUP",
        request=JoinGroupRequest,
        response=JoinGroupResponse,
        min_version=0,
        max_version=9,
        flexible_from=6,
    ),
    12: Api(
        key=12,
        name="HEARTBEAT",
        request=HeartbeatRequest,
        response=HeartbeatResponse,
        min_version=0,
        max_version=4,
        flexible_from=4,
    ),
    13: Api(
        key=13,
        name="LEAVE_GROUP",
        request=LeaveGroupRequest,
        response=LeaveGroupResponse,
        min_version=0,
        max_version=5,
        flexible_from=4,
    ),
    14: Api(
        key=14,
        name="SYNC_GROUP",
        request=SyncGroupRequest,
        response=SyncGroupResponse,
        min_version=0,
        max_version=5,
        flexible_from=4,
    ),
    22: Api(
        key=22,
        name="INIT_PRODUCER_ID",
        request=InitProducerIdRequest,
        response=InitProducerIdResponse,
        min_version=0,
        max_version=6,
        flexible_from=2,
    ),
    24: Api(
        key=24,
        name="ADD_PARTITIONS_TO_TXN",
        request=AddPartitionsToTxnRequest,
        response=AddPartitionsToTxnResponse,
        min_version=0,
        max_version=3,
        flexible_from=3,
    ),
    25: Api(
        key=25,
        name="ADD_OFFSETS_TO_TXN",
        request=AddOffsetsToTxnRequest,
        response=AddOffsetsToTxnResponse,
        min_version=0,
        max_version=4,
        flexible_from=3,
    ),
    26: Api(
        key=26,
        name="END_TXN",
        request=EndTxnRequest,
        response=EndTxnResponse,
        min_version=0,
        max_version=5,
        flexible_from=3,
    ),
    28: Api(
        key=28,
        name="TXN_OFFSET_COMMIT",
        request=TxnOffsetCommitRequest,
        response=TxnOffsetCommitResponse,
        min_version=0,
        max_version=6,
        flexible_from=3,
    ),
    68: Api(
        key=68,
        name="CONSUMER_GROUP_HEARTBEAT",
        request=ConsumerGroupHeartbeatRequest,
        response=ConsumerGroupHeartbeatResponse,
        min_version=0,
        max_version=1,
        flexible_from=0,
    ),
}
