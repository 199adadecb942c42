"""Changes a broker's real state, with requests to its plaintext listener.

A forged UNKNOWN_MEMBER_ID would leave the old member in the group, and its successor would wait for its whole session.
"""

import asyncio
from contextlib import closing
from copy import copy
from typing import Any

from pytest_kcontroller.infra.kafka_relay.rules import Match
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.request_faults import Treatment
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.headers import framed_request, response_body
from pytest_kcontroller.wire.messages import client_apis as messages

TREATMENTS = (Treatment.EVICT, Treatment.FENCE, Treatment.REBALANCE, Treatment.REBALANCE_AND_REFUSE)
TIMEOUT_S = 10.0
POLL_S = 0.01
TRANSACTION_KEY = 1
_RESERVING_JOIN_VERSION = 4
"""From this version on (Kafka 2.2), a join without a member id only reserves one."""


class Causes:
    def __init__(self) -> None:
        self.brokers: dict[int, Address] = {}
        """The plaintext listeners."""
        self.joins: dict[str, Any] = {}
        """The last JoinGroup request of each classic group."""

    async def bring_about(self, match: Match) -> bool:
        """Returns False if the request has no member or transaction, or if the broker did not take part."""
        try:
            async with within(TIMEOUT_S):
                return await self._bring_about(match)
        except OSError, EOFError:  # including a timeout
            return False

    async def _bring_about(self, match: Match) -> bool:
        broker = self.brokers[match.node]
        request = match.call.request
        if match.rule.treatment is Treatment.FENCE:
            return bool(match.call.transactional_id) and await self._fence(broker, match.call.transactional_id)
        if not request.member_id:
            return False
        if match.rule.treatment is Treatment.EVICT:
            return await evict(broker, request.group_id, request.member_id)
        return request.group_id in self.joins and await _rebalance(broker, self.joins[request.group_id])

    async def _fence(self, broker: Address, transactional_id: str) -> bool:
        """Aborts the open transaction and raises the epoch, as a second instance of the application would."""
        find = messages.FindCoordinatorRequest(key=transactional_id, key_type=TRANSACTION_KEY)
        init = messages.InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_ms=1000)
        while True:
            found = await send_request(broker, find, 1)
            if not found.error_code:
                started = await send_request(self.brokers[found.node_id], init, 0)
                if not started.error_code:
                    return True
            await asyncio.sleep(POLL_S)


async def evict(broker: Address, group: str, member: str) -> bool:
    """Works for both group protocols, and for static members."""
    response = await send_request(broker, messages.LeaveGroupRequest(group_id=group, member_id=member), 1)
    return not response.error_code


async def _rebalance(broker: Address, member_join: Any) -> bool:
    """Joins a classic group as a copy of one of its members, and leaves before it gets any partition."""
    join = copy(member_join)
    join.member_id = ""
    reserved = await send_request(broker, join, _RESERVING_JOIN_VERSION)
    if not reserved.member_id:
        return False
    join.member_id = reserved.member_id
    heartbeat = messages.HeartbeatRequest(group_id=join.group_id, generation_id=-1, member_id=join.member_id)
    try:
        async with Nursery() as tasks:
            joining = tasks.start(send_request(broker, join, _RESERVING_JOIN_VERSION), name="join")
            while not joining.done():
                if (await send_request(broker, heartbeat, 1)).error_code != ErrorCode.UNKNOWN_MEMBER_ID:
                    break  # the coordinator has taken the member in
                await asyncio.sleep(POLL_S)
    finally:
        has_left = await evict(broker, join.group_id, join.member_id)
    return has_left


async def send_request(broker: Address, request: Any, version: int) -> Any:
    """`version` must not be flexible."""
    reader, writer = await asyncio.open_connection(broker.host, broker.port)
    with closing(writer):
        body = encode(request, version)
        writer.write(framed_request(request.API_KEY, version, 0, b"kcontroller", body, tagged=False))
        length = int.from_bytes(await reader.readexactly(4))
        frame = await reader.readexactly(length)
    return decode(messages.CLIENT_APIS[request.API_KEY].response, frame, version, response_body(frame, tagged=False))
