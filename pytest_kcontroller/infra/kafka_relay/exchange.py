"""Applies the armed faults to one request and its response. A request gets at most one error or lost response."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any

from pytest_kcontroller.infra.kafka_relay import causes, errors
from pytest_kcontroller.infra.kafka_relay.batches import Batches, Producers, batches_of, without_batches
from pytest_kcontroller.infra.kafka_relay.calls import Call
from pytest_kcontroller.infra.kafka_relay.rules import Match, Rules
from pytest_kcontroller.infra.kafka_relay.traffic import Traffic
from pytest_kcontroller.model.history import Record
from pytest_kcontroller.model.request_faults import Treatment
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode

_BY_PARTITION = ("Produce", "Fetch")
"""Their responses decide which partitions a fault selects. A Fetch request within a session lists only changed ones."""


class DropConnection(Exception):
    """A fault closes the client's connection."""


class Relay:
    """The state that all connections to all brokers share."""

    def __init__(self, record: Record) -> None:
        self.rules = Rules(record)
        self.traffic = Traffic(record)
        self.causes = causes.Causes()
        self.producers = Producers(self.rules)
        self.topic_names: dict[bytes, str] = {}


class Exchange:
    """Call `hold`, then `frame_for_broker`, and then `frame_for_client`."""

    def __init__(self, relay: Relay, node: int, frame: bytes) -> None:
        self._relay = relay
        self._node = node
        self.call = Call(frame, relay.topic_names)
        self._batches: Batches = {}
        self._refused_batches: dict[str, ErrorCode] = {}
        self._refusal: Any = None
        self._caused: Match | None = None
        if self.call.name:
            relay.traffic.add_request(self.call)

    def _matching(self, message: Any, *treatments: Treatment) -> Iterator[Match]:
        return self._relay.rules.matching(self._node, self.call, message, *treatments)

    async def hold(self) -> bool:
        """Waits for as long as faults hold the request, and returns whether one did."""
        was_held = False
        for match in self._matching(self.call.request, Treatment.HOLD):
            self._relay.rules.hit(match)
            was_held = True
            with suppress(TimeoutError):
                async with within(match.rule.delay_ms / 1000 or None):
                    await match.armed.healed.wait()
        return was_held

    async def frame_for_broker(self) -> bytes | None:
        """Returns None if the broker must not see the request."""
        call = self.call
        if call.request is None:
            return call.frame
        await self._cause_error()
        if self._caused is not None and self._caused.rule.treatment is Treatment.REBALANCE_AND_REFUSE:
            self._refusal = errors.refusal(call, self._caused.error)
            return None

        refusals = self._matching(call.request, Treatment.REFUSE) if self._caused is None else ()
        if call.name == "Produce":
            self._batches = batches_of(call)
            self._refused_batches = self._relay.producers.refuse(self._batches, refusals)
            return without_batches(call, self._refused_batches) if self._refused_batches else call.frame
        for match in refusals:
            self._relay.rules.hit(match, match.error)
            self._refusal = errors.refusal(call, match.error)
            return None
        if call.name == "JoinGroup":
            self._relay.causes.joins[call.request.group_id] = call.request
        return call.frame

    async def _cause_error(self) -> None:
        for match in self._matching(self.call.request, *causes.TREATMENTS):
            match.armed.remaining -= 1  # before another connection can take the same turn
            if await self._relay.causes.bring_about(match):
                self._caused = match
                return
            if not match.armed.healed.is_set():
                match.armed.remaining += 1

    def frame_for_client(self, frame: bytes | None) -> bytes | None:
        """Takes the broker's response, if there is one. Raises DropConnection."""
        response = None if frame is None else self._read(frame)
        injected = self._refusal
        if self._refused_batches:
            injected = errors.with_refused_batches(self.call, response, self._refused_batches)
        if self._caused is not None:
            self._relay.rules.record(self._caused, self.call.error_of(injected or response))
        elif injected is None and frame is not None:
            injected = self._replace_success(response)

        # With acks=0, Kafka reports an error by closing the connection.
        is_dropped = injected is not None and not self.call.has_response
        if injected is None and self._caused is None and frame is not None:
            is_dropped = self._drop(response)
        if self._batches:
            self._relay.traffic.add_writes(self.call, self._batches, None if is_dropped else injected or response)
        if is_dropped:
            raise DropConnection
        return frame if injected is None else self.call.encode_response(injected)

    def _read(self, frame: bytes) -> Any:
        """Only a fault needs the response to a Fetch request, which is the largest."""
        call = self.call
        if call.name == "Fetch" and not self._relay.rules.concern(call):
            return None
        response = call.decode_response(frame)
        if response is None:
            return None
        if call.name == "Metadata":
            self._relay.topic_names.update((topic.topic_id, topic.name) for topic in response.topics if topic.name)
        self._relay.traffic.add_response(call, response)
        return response

    def _replace_success(self, response: Any) -> Any:
        """Returns the changed response, or None. A broker's own errors stay."""
        call = self.call
        if response is None:
            return None
        for match in self._matching(response if call.name in _BY_PARTITION else call.request, Treatment.REPLACE):
            succeeded = [name for name, entry in call.partitions(response) if not call.error_of(entry)]
            partitions = [name for name in match.partitions if name in succeeded]
            if partitions if call.name in _BY_PARTITION else not call.error_of(response):
                self._relay.rules.hit(replace(match, partitions=partitions), match.error)
                return errors.replace_success(call, response, match.error, partitions)
        return None

    def _drop(self, response: Any) -> bool:
        for match in self._matching(response if self.call.name == "Fetch" else self.call.request, Treatment.DROP):
            self._relay.rules.hit(match)
            return True
        return False
