"""The encoding matches vectors produced by the classes of Kafka 3.9.1 and 4.4.0 (tests/tools/WireVectors.java)."""

import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.wire import headers, messages
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import MalformedMessageError
from pytest_kcontroller.wire.messages.client_apis import CLIENT_APIS
from tests.tools.wire_messages import from_json, message_class

VECTORS = json.loads((Path(__file__).parents[2] / "data" / "wire_vectors.json").read_text(encoding="utf-8"))
BODIES = [v for v in VECTORS if not v["message"].endswith("Header")]
HEADERS = [v for v in VECTORS if v["message"].endswith("Header")]


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted({v["message"] for v in BODIES}))
def test_body_matches_kafka(name: str) -> None:
    kind = message_class(name)
    for vector in (v for v in BODIES if v["message"] == name):
        version, expected = vector["version"], bytes.fromhex(vector["bytes"])
        message = from_json(kind, vector["json"])
        assert encode(message, version) == expected, vector
        decoded = decode(kind, expected, version)
        assert decoded == message, vector
        assert encode(decoded, version) == expected, vector


@pytest.mark.parametrize("vector", HEADERS, ids=[f"{v['message']}-{n}" for n, v in enumerate(HEADERS)])
def test_header_matches_kafka(vector: dict[str, Any]) -> None:
    value, body = vector["json"], b"the body"
    expected = bytes.fromhex(vector["bytes"]) + body
    framed = len(expected).to_bytes(4, "big") + expected
    if vector["message"] == "ResponseHeader":
        assert headers.framed_response(value["correlationId"], body) == framed
        assert expected[headers.response_body(expected) :] == body
        return
    assert expected[headers.request_body(expected) :] == body
    if value["clientId"] is not None:  # other clients may omit the client id, but this one never does
        key, version, correlation_id = value["requestApiKey"], value["requestApiVersion"], value["correlationId"]
        actual = headers.framed_request(key, version, correlation_id, value["clientId"].encode(), body)
        assert actual == framed


def test_skips_unknown_tagged_fields_and_rejects_truncated_headers() -> None:
    tags = b"\x02" + b"\x00\x03abc" + b"\x85\x01\x81\x01" + b"x" * 129
    response, request = b"\0\0\0\x07" + tags, b"\0\x06\0\x08\0\0\0\x07\xff\xff" + tags
    assert headers.response_body(response + b"body") == len(response)
    assert headers.request_body(request + b"body") == len(request)
    for truncated in (
        b"\0\x06\0\x08\0\0\0\x07",
        b"\0\x06\0\x08\0\0\0\x07\xff\xfe\0",
        b"\0\x06\0\x08\0\0\0\x07\0\x05ab",
    ):
        with pytest.raises(MalformedMessageError):
            headers.request_body(truncated)
    with pytest.raises(MalformedMessageError):
        headers.response_body(b"\0\0\0\x07")


def test_non_flexible_headers_have_no_tagged_fields() -> None:
    framed = headers.framed_request(18, 0, 7, b"me", b"body", tagged=False)
    assert framed == b"\0\0\0\x10" + b"\0\x12\0\0\0\0\0\x07\0\x02me" + b"body"
    assert framed[4:][headers.request_body(framed[4:], tagged=False) :] == b"body"
    assert headers.framed_response(7, b"body", tagged=False) == b"\0\0\0\x08\0\0\0\x07body"
    assert headers.response_body(b"\0\0\0\x07body", tagged=False) == 4


def test_every_version_has_vectors() -> None:
    seen = {(v["message"], v["version"]) for v in BODIES}
    for api in (*messages.APIS.values(), *CLIENT_APIS.values()):
        assert api.request.API_KEY == api.response.API_KEY == api.key
        missing = {(kind.__name__, version) for kind in (api.request, api.response) for version in kind.LAYOUTS} - seen
        assert not missing, "generate vectors as described at the top of tests/tools/WireVectors.java"
