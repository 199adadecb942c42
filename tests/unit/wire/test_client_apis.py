"""The relay's table of APIs, which must not change what built-in nodes and the harness use."""

import subprocess
import sys

import pytest

from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Api
from pytest_kcontroller.wire.messages import APIS
from pytest_kcontroller.wire.messages.client_apis import CLIENT_APIS, SyncGroupResponse
from pytest_kcontroller.wire.rejections import error_response


def test_built_in_nodes_and_the_harness_have_fewer_apis_and_versions() -> None:
    shared = {api.name: (api.min_version, api.max_version) for key, api in APIS.items() if key in CLIENT_APIS}
    assert shared == {
        "PRODUCE": (0, 9),
        "FETCH": (4, 12),
        "LIST_OFFSETS": (1, 7),
        "METADATA": (0, 12),
        "OFFSET_FETCH": (2, 3),
        "FIND_COORDINATOR": (0, 3),
        "INIT_PRODUCER_ID": (0, 4),
    }


def test_package_does_not_import_the_apis_that_only_the_relay_reads() -> None:
    program = "import sys, pytest_kcontroller.wire.messages; print(*sys.modules)"
    imported = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout
    relayed = [api for key, api in CLIENT_APIS.items() if key not in APIS]
    modules = {kind.__module__ for api in relayed for kind in (api.request, api.response)}
    assert modules
    assert modules.isdisjoint(imported.split())


@pytest.mark.parametrize("api", CLIENT_APIS.values(), ids=lambda api: api.name)
def test_error_response_has_the_error_in_every_version(api: Api) -> None:
    response = error_response(api.response, ErrorCode.REBALANCE_IN_PROGRESS)
    for version in range(api.max_version + 1):
        assert "error_code=27" in repr(decode(api.response, encode(response, version), version)), version


def test_rejected_sync_has_an_empty_assignment() -> None:
    assert error_response(SyncGroupResponse, ErrorCode.UNKNOWN_MEMBER_ID).assignment == b""
