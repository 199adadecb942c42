"""DescribeCluster: returns the brokers and the controller from the metadata cache (KIP-700).

Source: kafka.server.KafkaApis.handleDescribeCluster (3.9).
"""

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.operations import CLUSTER_OPERATIONS, NOT_REQUESTED
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse

BROKERS = 1
"""The endpoint type of brokers."""
KRAFT_CONTROLLERS = 2
"""The endpoint type of KRaft controllers."""


async def handle(context: ClientContext, request: DescribeClusterRequest) -> DescribeClusterResponse:
    if request.endpoint_type != BROKERS:
        is_known = request.endpoint_type == KRAFT_CONTROLLERS
        return DescribeClusterResponse(
            throttle_time_ms=0,
            error_code=int(ErrorCode.MISMATCHED_ENDPOINT_TYPE if is_known else ErrorCode.UNSUPPORTED_ENDPOINT_TYPE),
            error_message=f"unsupported endpoint type {request.endpoint_type}: only brokers (1) are supported",
            endpoint_type=request.endpoint_type,
            cluster_id=context.cluster_id,
            brokers=[],
        )
    return DescribeClusterResponse(
        throttle_time_ms=0,
        error_code=int(ErrorCode.NONE),
        cluster_id=context.cluster_id,
        controller_id=context.controller,
        cluster_authorized_operations=CLUSTER_OPERATIONS
        if request.include_cluster_authorized_operations
        else NOT_REQUESTED,
        brokers=[
            DescribeClusterBroker(broker_id=b.id, host=b.address.host, port=b.address.port, rack=b.rack)
            for b in context.brokers()
        ],
    )
