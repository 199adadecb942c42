"""FindCoordinator: rejects consumer groups and transactions, which built-in nodes do not support.

Nodes advertise the API, because librdkafka otherwise waits forever for a broker that has it.
Without it, librdkafka also disables lz4.
"""

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.refusals import USE_KAFKA
from pytest_kcontroller.wire.errors import ApiError, ErrorCode
from pytest_kcontroller.wire.messages import FindCoordinatorRequest, FindCoordinatorResponse

TRANSACTION = 1
"""The key type of a transactional id. The other key types are groups."""
_SHOWN_CHARACTERS = 100


async def handle(context: ClientContext, request: FindCoordinatorRequest) -> FindCoordinatorResponse:
    rejected = reject(context, request.key_type, request.key)
    return FindCoordinatorResponse(
        error_code=int(rejected.error), error_message=rejected.message, node_id=-1, host="", port=-1
    )


def reject(context: ClientContext, key_type: int, key: str) -> ApiError:
    """Returns an error that clients do not retry. For a transaction, librdkafka retries all but authorization errors."""
    name = repr(key[:_SHOWN_CHARACTERS])
    if key_type == TRANSACTION:
        error = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        why = f"built-in nodes do not support transactions (transactional id {name}): {USE_KAFKA}"
    else:
        error = ErrorCode.INVALID_REQUEST
        why = (
            f"built-in nodes do not support consumer groups (group {name}): "
            f"{USE_KAFKA}; a client that assigns its partitions can ignore this error, "
            "if it disables commits and gives each partition a start offset"
        )
    context.state.refusals.add(why, needs_kafka=True, of_group=key_type != TRANSACTION)
    return ApiError(error, why)
