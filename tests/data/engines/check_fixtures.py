"""A user's tests of the ZooKeeper fixtures, which tests/integration/docker/test_engines.py runs beside each engine."""

import contextlib
import json
import subprocess
import sys
from pathlib import Path

import docker
import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_digest_acl

from pytest_kcontroller.errors import BypassError


def test_an_expiry_and_a_restart(zookeeper):
    client = zookeeper.client(timeout_s=20)
    client.create("/mine", ephemeral=True)
    zookeeper.expire(client)
    assert client.exists("/mine") is None

    client.create("/kept", b"1")
    zookeeper.pause(1)
    zookeeper.resume(1)
    zookeeper.kill(1)
    assert zookeeper.modes == {1: None}
    zookeeper.restart(1)
    assert zookeeper.client(timeout_s=20).get("/kept")[0] == b"1"


def test_exposure(zookeeper, tmp_path_factory):
    """Records what the caller compares. Teardown needs the superuser to delete these znodes."""
    owner = zookeeper.client(timeout_s=20)
    owner.create("/private/child", makepath=True)
    owner.set_acls("/private", [make_digest_acl("alice", "hers", all=True)])
    owner.add_auth("digest", "super:kcontroller")
    has_default_password = False
    with contextlib.suppress(NoAuthError):
        has_default_password = owner.get_children("/private") == ["child"]

    with contextlib.closing(docker.from_env()) as engine:
        ports = [port for container in engine.api.containers() for port in container["Ports"] or ()]
    interfaces = {port["IP"] for port in ports if port.get("PublicPort") == zookeeper.server.port}
    assert interfaces == {zookeeper.server.host}
    seen = {
        "on_loopback": interfaces == {"127.0.0.1"},
        "has_default_password": has_default_password,
        "has_files": any(tmp_path_factory.getbasetemp().rglob("version-2/log.*")),
    }
    Path("exposure.json").write_text(json.dumps(seen))


def test_a_cut_and_a_bypass(zookeeper, zk_proxy):
    client = KazooClient(zk_proxy.connect_string, timeout=30, command_retry={"max_tries": -1})
    client.start()
    try:
        zk_proxy.cut()
        zk_proxy.heal()
        client.retry(client.exists, "/")
        client.set_hosts(zookeeper.connect_string)
        with pytest.raises(BypassError):
            reconnect_and_heal(client, zk_proxy)
    finally:
        client.stop()
        client.close()


def reconnect_and_heal(client, zk_proxy):
    zk_proxy.reset()
    client.retry(client.exists, "/")
    zk_proxy.heal()


@pytest.mark.kcontroller(zookeeper=3)
def test_an_ensemble(zookeeper):
    zookeeper.client(timeout_s=20).create("/kept", b"1")
    leader = next(number for number, mode in zookeeper.modes.items() if mode == "leader")
    zookeeper.kill(leader)
    zookeeper.restart(leader)
    assert zookeeper.client(timeout_s=20, server=leader).get("/kept")[0] == b"1"


def test_doctor():
    done = subprocess.run(
        [Path(sys.executable).with_name("kcontroller"), "doctor", "--json"], capture_output=True, check=False
    )
    ready = {feature["name"]: feature["ready"] for feature in json.loads(done.stdout)["features"]}
    assert ready["ZooKeeper in a container"]
    Path("ready.json").write_text(json.dumps(ready))
