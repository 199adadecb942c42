"""`respawn`, `templates`, `{port}` and `ready` of a `command` workload, in real campaigns."""

import asyncio
import json
import re
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.history import read_history
from kcontroller_chaos.runner.run import Options, RunResult, run_once

pytestmark = pytest.mark.slow

HEAD = """
campaign = {name = "supervised", duration_s = 4}
cluster = {nodes = 1}
topics = [{name = "orders", replicas = [[0]]}]
"""
SERVER = """
import json, os, sys
from http.server import BaseHTTPRequestHandler, HTTPServer

config = json.load(open(sys.argv[1]))
print(json.dumps({"type": "info", "config": config}), flush=True)

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        if self.path == "/crash":
            os._exit(3)

HTTPServer(("127.0.0.1", config["port"]), Handler).serve_forever()
"""
DRIVER = """
import sys, time, urllib.request

for path in ("health", "crash", "health"):
    time.sleep(0.6)  # longer than a poll of the server's `ready`
    while True:
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{sys.argv[1]}/{path}")
            break
        except OSError:
            time.sleep(0.05)
print('{"type": "ok", "f": "request"}', flush=True)
time.sleep(600)
"""
SERVICE = """
faults = [{kind = "kill", target = "workload:command-0", at_s = 0}]
thresholds = {max_respawns = 0}

[[workload]]
kind = "command"
command = "{python} server.py {dir}/server.json"
templates = ["server.json"]
ready = "http://127.0.0.1:{port}/health"
respawn = true

[[workload]]
kind = "command"
command = "{python} driver.py http://127.0.0.1:{port:command-0}"
ready = "log:request"
"""
HANGS_AT_RESTART = """
faults = [{kind = "kill", target = "workload:command-0", at_s = 0}]

[[workload]]
kind = "command"
command = "sh -c 'mkdir {dir}/once && echo running; exec sleep 600'"
ready = "log:running"
ready_s = 1
catch_up_s = 0
"""


def run(text: str, out: Path) -> RunResult:
    return asyncio.run(run_once(parse_campaign((HEAD + text).encode(), Path("c.toml")), 1, Options(out=out)))


def test_a_server_keeps_its_port_through_a_respawn_and_a_kill(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("server.py").write_text(SERVER)
    Path("driver.py").write_text(DRIVER)
    Path("server.json").write_text('{"port": {port}, "route": "/orders/{id}"}')

    result = run(SERVICE, tmp_path / "runs")

    assert not result.error
    history = read_history(result.path / "history")
    (respawn,) = history.of("workload.respawned")
    assert (respawn["workload"], respawn["status"]) == ("command-0", 3)
    assert not history.of("workload.crashed")
    configs = [json.loads(log.read_text())["config"] for log in result.path.glob("logs/command-0-0*.out.log")]
    assert configs == [{"port": configs[0]["port"], "route": "/orders/{id}"}] * 3

    assert result.verdict == "violated"
    assert (result.details["figures"]["respawns"], result.details["figures"]["unexplained_respawns"]) == (1, 1)
    assert any("command-0 exited by itself and was restarted once" in note for note in result.details["notes"])


@pytest.mark.parametrize(
    ("ready", "message"),
    [("", "never stayed up"), pytest.param("log:running", "exited with status 1", marks=pytest.mark.exhaustive)],
)
def test_respawn_does_not_hide_a_program_that_cannot_start(ready: str, message: str, tmp_path: Path) -> None:
    text = f'workload = [{{kind = "command", command = "false", respawn = true, ready = "{ready}"}}]'

    result = run(text, tmp_path)

    assert result.verdict == "environment"
    assert message in result.error
    assert bool(read_history(result.path / "history").of("workload.respawned")) == (not ready)


@pytest.mark.exhaustive
def test_a_restarted_command_without_input_must_meet_ready_again(tmp_path: Path) -> None:
    result = run(HANGS_AT_RESTART, tmp_path)

    assert result.verdict == "environment"
    assert "must meet `ready` again" in result.error


def test_a_restarted_command_with_input_is_judged_by_its_work_instead(tmp_path: Path) -> None:
    result = run(HANGS_AT_RESTART + 'expect = [{topic = "orders", messages = ["a"]}]', tmp_path)

    assert not result.error
    assert read_history(result.path / "history").of("fault.healed")
    assert result.verdict != "held"


LOGIN = """
import sys
from kafka import KafkaProducer

servers, user, authority, password_file = sys.argv[1:]
password = open(password_file).read()
print("logging in with", password, file=sys.stderr)
producer = KafkaProducer(
    bootstrap_servers=servers,
    security_protocol="SASL_SSL",
    sasl_mechanism="PLAIN",
    sasl_plain_username=user,
    sasl_plain_password=password,
    ssl_cafile=authority,
)
producer.send("orders", b"a").get(60)
print("sent", flush=True)
"""
SECURE = """
[[workload]]
kind = "command"
command = "{python} login.py {bootstrap} {sasl_user} {ca_file} {dir}/password"
templates = ["password"]
ready = "log:sent"
expect = [{topic = "orders", messages = ["a"]}]
"""


@pytest.mark.jvm
@pytest.mark.exhaustive
def test_a_command_logs_in_with_the_placeholders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("login.py").write_text(LOGIN)
    Path("password").write_text("{sasl_password}")
    text = HEAD.replace("nodes = 1", 'nodes = 1, security = "SASL_SSL"') + SECURE
    campaign = parse_campaign(text.encode(), Path("c.toml"), on_kafka=True)

    result = asyncio.run(run_once(campaign, 1, Options(out=tmp_path / "runs", backend="kafka")))

    assert not result.error
    assert result.details["records"]["expected_lost"] == 0
    assert not re.search("logging in with [0-9a-f]{32}", (result.path / "logs/command-0-0.log").read_text())
