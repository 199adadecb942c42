"""Which fields of the controller's requests are compared. A field of the wire schemas that is not named here is not."""

from functools import cache

from pytest_kcontroller.wire.generate.schema import SCHEMAS, MessageSchema, load_schema

REQUESTS = ("LeaderAndIsrRequest", "UpdateMetadataRequest", "StopReplicaRequest")

_HEADER = "controller_id is_kraft_controller controller_epoch broker_epoch"
_STATE = "topic_name partition_index leader leader_epoch isr replicas"
_COMPARED = {
    "LeaderAndIsrRequest": f"{_HEADER} request_type",
    "LeaderAndIsrTopicState": "topic_name topic_id",
    "LeaderAndIsrPartitionState": f"{_STATE} controller_epoch partition_epoch adding_replicas removing_replicas is_new "
    "leader_recovery_state",
    "LeaderAndIsrLiveLeader": "broker_id host_name port",
    "UpdateMetadataRequest": f"{_HEADER} request_type",
    "UpdateMetadataTopicState": "topic_name topic_id",
    "UpdateMetadataPartitionState": f"{_STATE} zk_version offline_replicas",
    "UpdateMetadataBroker": "id rack",
    "UpdateMetadataEndpoint": "port host listener security_protocol",
    "StopReplicaRequest": f"{_HEADER} delete_partitions",
    "StopReplicaPartitionV0": "topic_name partition_index",
    "StopReplicaTopicV1": "name partition_indexes",
    "StopReplicaTopicState": "topic_name",
    "StopReplicaPartitionState": "partition_index leader_epoch delete_partition",
}


@cache
def schema_of(request: str) -> MessageSchema:
    return load_schema(SCHEMAS / f"{request}.json")


@cache
def fields_in(request: str, version: int) -> frozenset[str]:
    """Returns the names of the fields that a version of a request has, at any depth."""
    structs = schema_of(request).structs
    return frozenset(field.name for struct in structs for field in struct.fields if version in field.versions)


def not_compared() -> list[str]:
    """Returns the fields that are compared with neither the recording nor ZooKeeper, as `Struct.field`."""
    return [
        f"{struct.name}.{field.name}"
        for request in REQUESTS
        for struct in schema_of(request).structs
        for field in struct.fields
        if not field.type.is_struct and field.name not in _COMPARED.get(struct.name, "").split()
    ]
