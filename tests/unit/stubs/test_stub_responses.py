"""How a stub broker decodes and responds to every version of the three controller requests, and how rules match."""

import json
from typing import Any

import pytest

from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.stubs.requests import ReceivedRequest
from pytest_kcontroller.stubs.responses import SERVED, Rule, Rules, build_response
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.generate.schema import SCHEMAS
from pytest_kcontroller.wire.messages import APIS, ApiKey, StopReplicaPartitionState
from tests.tools.wire_messages import inline_structs, random_message

REQUESTS = {APIS[api].request.__name__: api for api in SERVED}
VERSIONS = [(name, version) for name, api in REQUESTS.items() for version in sorted(APIS[api].request.LAYOUTS)]


def received(name: str, version: int) -> list[ReceivedRequest]:
    """Returns random requests after an encode/decode round trip."""
    api, kind = ApiKey(REQUESTS[name]), APIS[REQUESTS[name]].request
    content = inline_structs(json.loads((SCHEMAS / f"{name}.json").read_text(encoding="utf-8")))
    generated = (random_message(kind, content, NamedRng(seed).stream("messages"), version) for seed in range(8))
    read = [decode(kind, encode(message, version), version) for message in generated]
    return [ReceivedRequest(api=api, version=version, at_us=0, message=message) for message in read]


def errors_of(response: Any) -> list[int]:
    grouped = [entry for topic in getattr(response, "topics", []) for entry in topic.partition_errors]
    return [entry.error_code for entry in (*getattr(response, "partition_errors", []), *grouped)]


def test_all_versions_are_covered() -> None:
    assert (
        sorted(
            [("LeaderAndIsrRequest", v) for v in range(8)]
            + [("StopReplicaRequest", v) for v in range(5)]
            + [("UpdateMetadataRequest", v) for v in range(3, 9)]
        )
        == VERSIONS
    )


@pytest.mark.slow
@pytest.mark.parametrize(("name", "version"), VERSIONS)
def test_decodes_and_responds_to_each_version(name: str, version: int) -> None:
    requests = received(name, version)
    assert any(request.states for request in requests)
    for request in requests:
        response = build_response(request, [])
        body = encode(response, version)
        assert encode(decode(type(response), body, version), version) == body
        assert response.error_code == 0  # type: ignore[attr-defined]
        if request.api != ApiKey.UPDATE_METADATA:
            assert len(errors_of(response)) == len({tp for tp, _ in request.states})
        whole = Rule(error=ErrorCode.STALE_CONTROLLER_EPOCH)
        assert build_response(request, [whole]).error_code == 11  # type: ignore[attr-defined]
        for tp, _ in request.states:
            one = Rule(error=ErrorCode.UNKNOWN_TOPIC_ID, topic=tp.topic, partition=tp.partition)
            assert one.matches(request)
            overridden = build_response(request, [one])
            assert errors_of(overridden).count(100) == (request.api != ApiKey.UPDATE_METADATA)
            assert str(tp) in str(request) or len(request.states) > 3


@pytest.mark.parametrize("version", range(5))
def test_stop_replica_has_a_delete_flag_per_partition(version: int) -> None:
    for request in received("StopReplicaRequest", version):
        for _, state in request.states:
            assert isinstance(state, StopReplicaPartitionState)
            if version < 3:
                assert state.delete_partition is request.message.delete_partitions  # type: ignore[attr-defined]


def test_rules_match_their_target_for_the_given_number_of_times() -> None:
    request = next(r for r in received("StopReplicaRequest", 4) if r.states)
    tp = request.states[0][0]
    rules = Rules()
    rules.add(Rule(hold=True, api=ApiKey.LEADER_AND_ISR))
    rules.add(Rule(hold=True, topic="another"))
    assert rules.consume(request) == []
    rules.add(Rule(hang_up=True, topic=tp.topic, times=2))
    assert [len(rules.consume(request)) for _ in range(3)] == [1, 1, 0]
    rules.add(Rule(error=3, topic=tp.topic))
    rules.add(Rule(error=56, topic=tp.topic, partition=tp.partition))
    overridden = build_response(request, rules.consume(request))
    assert 56 in errors_of(overridden)
    rules.clear()
    assert rules.consume(request) == []
