"""Starting a real service: templates, named ports, `{dir}`, and readiness by URL or command."""

import asyncio
import stat
import sys
from pathlib import Path

import pytest

from pytest_kcontroller import KSystems
from pytest_kcontroller.cluster.nodes.program.readiness import check_url
from pytest_kcontroller.errors import StartError
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive

SERVICE = """
import http.server, json, sys
from kazoo.client import KazooClient

config, requests = json.load(open(sys.argv[1])), []

class Health(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        requests.append(self.path)
        print(json.dumps({"requests": len(requests), "dir": config["dir"]}), flush=True)
        self.send_response(204 if len(requests) > 1 else 503)
        self.end_headers()

server = http.server.HTTPServer(("127.0.0.1", config["api"]["port"]), Health)
KazooClient(config["zk"]).start()
server.serve_forever()
"""
TEMPLATE = '{"zk": "{zk}", "dir": "{dir}", "api": {"port": {port:api}}}'
COMMAND = [sys.executable, "-c", SERVICE, "{dir}/my.json"]


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    (tmp_path / "my.json").write_text(TEMPLATE)
    (tmp_path / "my.json").chmod(0o600)
    return tmp_path


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backends=["process"])
def test_service_starts_from_a_template_even_after_a_disk_wipe(kc_system: KSystems, directory: Path) -> None:
    ready = "http://127.0.0.1:{port:api}/health"
    system = kc_system(COMMAND, nodes=1, directory=directory, templates=["my.json"], ports=["api"], ready=ready)
    work = Path(system.wait_for_message(0, requests=2)["dir"])
    assert stat.S_IMODE((work / "my.json").stat().st_mode) == 0o600
    assert all(each.stat().st_mode & stat.S_IXOTH for each in (work, *work.parents))
    assert not any(each.stat().st_mode & stat.S_IROTH for each in (work, work.parent))
    assert [each.name for each in work.parent.iterdir()] == ["node-0"]  # no file of the harness

    (work / "data").touch()
    system.chaos.inject("disk_wipe", target="node:0").heal()
    system.wait_until_ready()
    assert [each.name for each in work.iterdir()] == ["my.json"]


@pytest.mark.slow
@pytest.mark.kcontroller(backends=["process"])
@pytest.mark.parametrize(
    "ready", ["port:api", exhaustive("command:sh -c 'test -e {dir}/probed || ! touch {dir}/probed'")]
)
def test_readiness_by_named_port_or_command(kc_system: KSystems, directory: Path, ready: str) -> None:
    system = kc_system(COMMAND, nodes=1, directory=directory, templates=["my.json"], ports=["api"], ready=ready)
    assert "status 503" in str(asyncio.run(check_url(f"http://{system.address(0, port='api')}/", scaled(10))))
    assert (Path(system.wait_for_message(0, requests=1)["dir"]) / "probed").exists() is ready.startswith("command")


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backends=["process"])
def test_error_quotes_the_output_of_the_readiness_command(kc_system: KSystems, directory: Path) -> None:
    ready = "command:sh -c 'echo >>probes; echo $WHY; exit 3'"
    with pytest.raises(StartError, match="exited with status 3: 'node 0 is recovering'") as raised:
        kc_system(
            COMMAND,
            nodes=1,
            directory=directory,
            env={"WHY": "node {id} is recovering"},
            templates=["my.json"],
            ports=["api"],
            ready=ready,
            ready_s=3,
        )
    assert len((directory / "probes").read_text()) <= raised.value.seconds * 4 + 2


@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", None),
        (b"HTTP/1.0 503 Busy\r\nA: b\r\n\r\nstill\nstarting", "returned status 503: 'still starting'"),
        (b"HTTP/1.1 302 Found\r\nLocation: /other\r\n\r\n", "returned status 302"),
        (b"imok", "got no HTTP response: 'imok'"),
    ],
)
def test_url_is_ready_only_with_a_2xx_status(response: bytes, reason: str | None) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = await reader.readuntil(b"\r\n\r\n")
        writer.write(response if request.startswith(b"GET /a%20b?c=d HTTP/1.1\r\n") else b"")
        writer.close()

    async def run() -> None:
        async with await asyncio.start_server(serve, "127.0.0.1") as server:
            url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/a b?c=d"
            assert await check_url(url, scaled(10)) == (reason and f"GET {url} {reason}")

    asyncio.run(run())
