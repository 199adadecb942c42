"""Third-party clients work unchanged: the Go API tests, and every call of the Python, Node and Java clients."""

import re

import pytest

from tests.tools.required import skip_or_fail
from tests.tools.toxiproxy_clients import CLIENTS, PROGRAMMED, Client
from tests.tools.toxiproxy_servers import Server

pytestmark = pytest.mark.slow

GO_TESTS = 34


def _client(name: str) -> Client:
    if missing := CLIENTS[name].missing:
        skip_or_fail(name, f"not on the path: {missing}")
    return CLIENTS[name]


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", PROGRAMMED)
def test_client_output_matches_the_recorded_real_server(server: Server, name: str) -> None:
    client = _client(name)
    assert lines_of(client.run(server)) == lines_of(client.recorded.read_text())


def lines_of(output: str) -> list[str]:
    """Whether the real server's errors name a field's struct depends on the release of Go that built it."""
    return re.sub(r"(Go struct field )\w+", r"\1", output).splitlines()


@pytest.mark.exhaustive
def test_upstream_go_api_tests_pass(server: Server) -> None:
    output = _client("go").run(server)
    assert len(re.findall("^--- PASS", output, re.MULTILINE)) == GO_TESTS, output
