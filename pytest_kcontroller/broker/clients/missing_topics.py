"""Handles the missing topics of a Metadata request that allows their creation: creates them, or records why not.

As in Kafka's ZooKeeper mode, any broker creates a topic itself, and does not wait for its leaders. Source:
kafka.server.DefaultAutoTopicCreationManager (3.9).
"""

from collections.abc import Sequence
from contextlib import suppress

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.create_topics import create_with_defaults
from pytest_kcontroller.broker.clients.errors import NoSessionError, RejectedError
from pytest_kcontroller.model.kafka_config import AUTO_CREATE_TOPICS
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.session import SessionExpiredError
from pytest_kcontroller.zookeeper.znodes import topic_path

INTERNAL = ("__consumer_offsets", "__transaction_state")
"""Kafka's internal topics (org.apache.kafka.common.internals.Topic), which clients hide."""
CREATE_S = 10.0
"""How long a request waits for ZooKeeper to create its topics."""
LOOK_UP_S = 1.0
"""How long a request waits for ZooKeeper to confirm that its topics are missing."""
_NO_ZOOKEEPER = (NoSessionError, SessionExpiredError, TimeoutError)


async def handle_missing(context: ClientContext, names: Sequence[str]) -> dict[str, ErrorCode]:
    """Returns the error code for each of these valid names. After a creation, that is LEADER_NOT_AVAILABLE."""
    errors = dict.fromkeys(names, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    for name in names:
        if name in INTERNAL:
            context.state.refusals.add_unsupported(f"built-in nodes do not create the internal topic {name!r}")
    names = [name for name in names if name not in INTERNAL]
    if not AUTO_CREATE_TOPICS.of(context.config):
        await _record_missing(context, names)
        return errors
    claimed = [name for name in names if name not in context.creating]
    context.creating.update(claimed)
    try:
        with suppress(*_NO_ZOOKEEPER):  # the client retries
            async with within(CREATE_S):
                errors |= await _create(context, claimed)
    finally:
        context.creating.difference_update(claimed)
    return errors


async def _create(context: ClientContext, names: Sequence[str]) -> dict[str, ErrorCode]:
    errors = dict.fromkeys(names, ErrorCode.LEADER_NOT_AVAILABLE)
    load = context.load()
    for name in names:
        try:
            await create_with_defaults(context, name, load)
        except RejectedError as error:
            if error.error not in (ErrorCode.TOPIC_ALREADY_EXISTS, ErrorCode.REQUEST_TIMED_OUT):
                errors[name] = error.error
                context.state.refusals.add(f"cannot create the topic {name!r} automatically: {error}")
    return errors


async def _record_missing(context: ClientContext, names: Sequence[str]) -> None:
    """Omits the topics that ZooKeeper has: this broker has only not received their metadata yet."""
    refusals = context.state.refusals
    reasons = {name: why for name in names if refusals.is_new(why := _describe_missing(name))}
    with suppress(*_NO_ZOOKEEPER):
        async with within(LOOK_UP_S):
            for name in list(reasons):
                if await context.session_store().exists(topic_path(name)) is not None:
                    del reasons[name]
    for why in reasons.values():
        refusals.add(why, needs_kafka=AUTO_CREATE_TOPICS.name not in context.config)  # Kafka's default is true


def _describe_missing(name: str) -> str:
    return (
        f"the topic {name!r} does not exist: create it first, as with kcluster.create_topic({name!r}), "
        f'or set "{AUTO_CREATE_TOPICS.name}" to true in the cluster\'s `config`'
    )
