"""Faults and evidence work for a user's program that runs in the user's own image."""

import asyncio
import contextlib
import io
import os
import re
import secrets
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.znode_invariants import exists_after_healing, owned_after_healing
from pytest_kcontroller import KSystems
from pytest_kcontroller.cluster.hosts.docker import BASE_VARIABLE
from pytest_kcontroller.cluster.hosts.docker.image import base, image_name, last_used, mark_used, node_image
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout
from pytest_kcontroller.errors import BypassError, StartError
from pytest_kcontroller.infra.docker import container_supervisor
from pytest_kcontroller.infra.docker.containers import SESSION_LABEL, Container, ContainerSpec, engine
from pytest_kcontroller.infra.supervision.processes import session_id
from pytest_kcontroller.model.history import FaultAsked, ProcessExited
from tests.tools.campaign_command import campaign, only_run, verdicts
from tests.tools.images import NO_IMAGE
from tests.tools.node_programs import ELECT, TALK, assert_link_faults_are_observed, dual_leadership_us
from tests.tools.programs import run_in

FILE = """\
[campaign]
name = "imaged"
duration_s = 12

[cluster]
nodes = 2
session_timeout_ms = 3000

[system]
image = "{image}"
command = "/srv/elect.py {{zk}} {{id}} {{session_timeout_ms}}"
env = {{ PEERS = "{{peers}}" }}
ready = "znode:/my/members/{{id}}"

[[faults]]
id = "frozen"
kind = "pause"
target = "owner-of:/my/leader"
at_s = 0
duration_s = 8

[[faults]]
id = "apart"
kind = "disconnect"
target = "owner-of:/my/leader"
when = "healed:frozen"
after_ms = 300
duration_s = 0.3

[[faults]]
id = "unheard"
kind = "partition"
mode = "control"
target = "random"
when = "healed:apart"
duration_s = 0.1

[[faults]]
id = "asked"
kind = "graceful_stop"
target = "owner-of:/my/leader"
when = "healed:unheard"
after_ms = 300
duration_s = 0.1
"""
DOCKERFILE = """\
FROM {base}
COPY elect.py talk.py /srv/
ENTRYPOINT ["python3"]
"""
LEADER = "/my/leader"
FORKING = """
import os, runpy, signal, time

if os.fork() == 0:  # forks constantly, like a shell or a web server
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    workers = []
    while True:
        workers.append(os.fork())
        if workers[-1] == 0:
            signal.pause()
        if len(workers) > 20:
            os.kill(workers.pop(0), signal.SIGKILL)
        time.sleep(0.002)
runpy.run_path("/srv/elect.py", run_name="__main__")
"""


@pytest.fixture(scope="module")
def image(in_containers: str) -> Iterator[str]:
    """A user's image, built on the node image because that has kazoo."""
    context, name = io.BytesIO(), f"kcontroller-programs:{os.getpid()}"
    files = {"Dockerfile": DOCKERFILE.format(base=node_image(plan_layout(()))).encode()}
    files |= {program.name: program.read_bytes() for program in (ELECT, TALK)}
    with tarfile.open(fileobj=context, mode="w") as tar:
        for file, data in files.items():
            info = tarfile.TarInfo(file)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    context.seek(0)
    with engine() as client:
        client.images.build(fileobj=context, custom_context=True, tag=name, rm=True)
        yield name
        client.images.remove(name)


def test_faults_apply_to_containers_of_a_user_image(image: str, in_containers: str, tmp_path: Path) -> None:
    file = tmp_path / "imaged.toml"
    file.write_text(FILE.format(image=image))
    done = campaign(file, "--backend", "docker", "--zookeeper-image", in_containers, out=tmp_path / "runs")
    assert done.returncode == 0, done.stdout + done.stderr
    run = only_run(tmp_path / "runs")
    assert [fault["status"] for fault in verdicts(run)["faults"]] == ["healed"] * 4
    history = read_history(run / "history")
    frozen, *_ = (event["node"] for event in history.of(FaultAsked))
    assert dual_leadership_us(history, frozen) > 100_000
    exited, *_ = history.of(ProcessExited)
    assert exited["status"] == -15, "SIGTERM must reach a program that has no handler for it"
    assert any(event["type"] == "close-session" for event in history.of(ZkTxn))


@pytest.mark.exhaustive
def test_start_error_shows_a_docker_run_command(kc_system: KSystems, image: str) -> None:
    with pytest.raises(StartError) as ended:
        kc_system(["-c", "raise SystemExit('no licence')"], image=image, env={"ZK": "{zk}", "TOKEN": "s3"}, nodes=1)
    command = rf"start it by hand: docker run --rm --user \S+ .*--env ZK=\S+:\d+ .*--env TOKEN=\.\.\. .*{image} -c .*"
    assert re.search(rf"{command}# this cluster's ZooKeeper has stopped(.|\n)*no licence", str(ended.value))
    with pytest.raises(StartError) as missing:
        kc_system("{zk}", image=NO_IMAGE, nodes=1)
    assert f"-> try `docker pull {NO_IMAGE}`, or choose another image (`image` of the program)" in str(missing.value)
    for failed in (ended, missing):
        assert "--network" not in str(failed.value), "the network no longer exists"


AS_USER = """
import http.server, json, os, socket, sys
from kazoo.client import KazooClient

os.chdir(sys.argv[1])
os.mkdir("data")
zk, port = open("my.conf").read().split()
KazooClient(zk).start()
print(json.dumps({"uid": os.getuid()}))
own = socket.gethostbyname(socket.gethostname())
http.server.HTTPServer((own, int(port)), http.server.SimpleHTTPRequestHandler).serve_forever()
"""


@pytest.mark.exhaustive
def test_user_of_the_image_reads_its_template_and_serves_its_url(
    kc_system: KSystems, image: str, tmp_path: Path
) -> None:
    (template := tmp_path / "my.conf").write_text("{zk} {port}")
    template.chmod(0o600)
    command, ready = ["-c", AS_USER, "{dir}"], "http://127.0.0.1:{port}/data/"
    system = kc_system(command, image=image, nodes=1, templates=[template], user="nobody", ready=ready)
    system.wait_for_message(0, uid=os.geteuid() or 65534)


def test_environment_values_do_not_appear_in_any_command_line(image: str, tmp_path: Path) -> None:
    secret, log = secrets.token_hex(), tmp_path / "log"
    program = ("-c", "import os; print(os.environ['TOKEN'])")
    name = f"kcontroller-test-{session_id()}"

    async def run() -> list[str]:
        spec = ContainerSpec(name=name, image=image, environment={"TOKEN": secret}, command=program)
        container = await Container.start(spec, log=log)
        try:
            assert await container.wait_ended() == 0, container.error
            commands = [" ".join(process.info["cmdline"] or ()) for process in psutil.process_iter(["cmdline"])]
        finally:
            await container.stop()
        return commands

    commands = asyncio.run(run())
    assert any(container_supervisor.__name__ in command for command in commands)
    assert not [command for command in commands if secret in command]
    assert log.read_text() == f"{secret}\n"


@pytest.mark.exhaustive
def test_failed_zookeeper_container_does_not_fail_local_clusters(pytester: pytest.Pytester, in_containers: str) -> None:
    pytester.makeconftest(
        f"""
        from pytest_kcontroller.cluster.hosts.docker import host
        from pytest_kcontroller.infra.zookeeper import source

        host.DEFAULT_IMAGE = source.DEFAULT_IMAGE = {NO_IMAGE!r}
        """
    )
    pytester.makepyfile(
        """
        def test_1(kc_system): kc_system("x {zk}", image="any")
        def test_2(kc_system): kc_system("x {zk}", image="any")
        def test_3(kcluster): pass
        """
    )
    ran = run_in(pytester, "-p", "no:randomly")
    ran.assert_outcomes(failed=2, passed=1)
    ran.stdout.fnmatch_lines(
        ["E *ZooKeeper did not start: *", "E *not retried, because it already failed for *::test_1: *"]
    )


def test_an_edit_of_the_same_size_gives_a_new_image_name(in_containers: str, tmp_path: Path) -> None:
    plugin = tmp_path / "plugin.py"
    names = set()
    with engine() as client:
        for version in (1, 2):
            plugin.write_text(f"LEADER = {version}")
            os.utime(plugin, (version, version))
            names.add(image_name(client, [("plugins", {plugin.name: plugin})]))
    assert len(names) == 2


@pytest.mark.exhaustive
def test_rebuilt_base_gives_a_new_image_name(in_containers: str, monkeypatch: pytest.MonkeyPatch) -> None:
    names, tag = list[str](), f"kcontroller-base:{os.getpid()}"
    first = base()
    monkeypatch.setenv(BASE_VARIABLE, tag)
    with engine() as client:
        for built in (first, in_containers):
            client.images.get(built).tag(tag)
            names.append(image_name(client, ()))
        client.images.remove(tag)
    assert len(set(names)) == 2


@pytest.mark.exhaustive
def test_mark_used_updates_the_last_use(in_containers: str) -> None:
    """Otherwise another project's build could remove the image while a cluster still needs it."""
    tag = f"kcontroller-base:used-{os.getpid()}"
    with engine() as client:
        if any("containerd" in str(of) for of in client.info().get("DriverStatus") or ()):
            pytest.skip("containerd's image store does not keep when an image was named again")
        assert not mark_used(client, tag)
        client.images.get(in_containers).tag(tag)
        try:
            before = last_used(client.images.get(tag).attrs)
            assert mark_used(client, tag)
            assert last_used(client.images.get(tag).attrs) > before
        finally:
            client.images.remove(tag)


def first_process(node: int) -> psutil.Process:
    """Returns the first process of the node's container."""
    with engine() as client:
        mine = {"label": f"{SESSION_LABEL}={session_id()}", "name": f"kcontroller-node-{node}-"}
        (container,) = client.containers.list(filters=mine)
        return psutil.Process(container.attrs["State"]["Pid"])


def states(node: int) -> set[str]:
    """Returns the states of all processes in the node's container."""
    first, found = first_process(node), set[str]()
    for process in (first, *first.children(recursive=True)):
        with contextlib.suppress(psutil.NoSuchProcess):
            found.add(process.status())
    return found


@pytest.mark.exhaustive
def test_pause_stops_forked_processes_in_a_container(kc_system: KSystems, image: str) -> None:
    command = ["-c", FORKING, "{zk}", "{id}", "{session_timeout_ms}"]
    system = kc_system(command, image=image, nodes=2, ready="znode:/my/members/{id}", session_timeout_ms=4000)
    first = system.wait_for_owner(LEADER)
    system.wait_for_message(first, leads=LEADER)

    before = len(system.messages(first))
    system.pause(first)
    assert states(first) == {psutil.STATUS_STOPPED}
    second = system.wait_for_owner(LEADER, other_than=first)
    system.resume(first)
    system.wait_for_message(first, follows=LEADER, since=before)

    with system.chaos.fault("disconnect", target=f"owner-of:{LEADER}") as alone:
        assert alone.nodes == (second,)
        system.wait_for_owner(LEADER, other_than=second)
    system.wait_until_ready()
    system.check(owned_after_healing(LEADER), exists_after_healing("/my/members/*", count=2))


@pytest.mark.exhaustive
def test_container_fault_heals_after_the_container_was_replaced(kc_system: KSystems, image: str) -> None:
    command = ["/srv/elect.py", "{zk}", "{id}", "{session_timeout_ms}"]
    more: dict[str, Any] = {"nodes": 1, "ready": "znode:/my/members/{id}", "session_timeout_ms": 3000, "respawn": True}
    system = kc_system(command, image=image, **more)
    for kind in ("memory_limit", "disconnect"):
        fault = system.chaos.inject(kind, target="node:0")
        fault.observed()
        before = len(system.messages(0))
        first_process(0).kill()
        system.wait_for_message(0, leads=LEADER, since=before)
        fault.heal()
    system.wait_until_ready()
    system.check()


@pytest.mark.exhaustive
def test_link_faults_between_containers_are_observed(kc_system: KSystems, image: str) -> None:
    command = ["/srv/talk.py", "{zk}", "{id}", "{peers}", "{peer:0}"]
    system = kc_system(command, image=image, nodes=3, ready="port")
    assert_link_faults_are_observed(system)

    for node in system.nodes:
        assert any("lost" in line for line in system.messages(node)), "the programs have seen it too"
    before = len(system.messages(0))
    system.restart(0)
    system.wait_for_message(0, hears=1, since=before)
    system.check()

    joined = system.add_node()  # it also connects to the listen address of node 1
    system.wait_for_message(joined, hears=1)
    with pytest.raises(BypassError, match=f"node {joined} is connected directly to node 1 at "):
        system.net.cut(1, joined)
