"""The backend registry, which answers without importing or starting a backend."""

import asyncio
import dataclasses
from pathlib import Path

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.file import Campaign, load_campaign
from kcontroller_chaos.campaign.needs import needs_of
from kcontroller_chaos.runner.run import Options, check
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import CRASH_POINTS, HOLDS, OPTIONAL
from pytest_kcontroller.cluster.hosts.docker.host import DockerHost
from pytest_kcontroller.cluster.hosts.docker.network import proxy_server_choice
from pytest_kcontroller.cluster.hosts.local import LocalHost
from pytest_kcontroller.cluster.nodes.kafka.nodes import KafkaNodes
from pytest_kcontroller.cluster.program import Program
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.infra.proxy.server_choice import (
    BINARY,
    CHOICE_VARIABLE,
    URL_VARIABLE,
    ServerChoice,
    configured_server,
)
from tests.tools.required import needs_linux

HEAD = '[campaign]\nname = "x"\nduration_s = 20\nseeds = "1"\n\n[cluster]\nnodes = 3\n\n'


def campaign(tmp_path: Path, text: str) -> Campaign:
    file = tmp_path / "x.toml"
    file.write_text(HEAD + text, encoding="utf-8")
    return load_campaign(file)


def optional_needs(campaign):
    return tuple(need for need in needs_of(campaign) if need in OPTIONAL)


def test_a_campaign_needs_what_its_faults_need(tmp_path: Path) -> None:
    kill, hold = '[[faults]]\nkind = "kill"\nat_s = 1\n', '[[faults]]\nkind = "hold"\nat_s = 1\n'
    assert optional_needs(campaign(tmp_path, kill)) == ()
    assert optional_needs(campaign(tmp_path, kill + hold)) == (HOLDS,)
    assert optional_needs(campaign(tmp_path, '[[faults]]\nkind = "kill"\nwhen = "write:2"\n')) == (CRASH_POINTS,)
    generated = '[generator]\nfaults = ["hold", "kill"]\nevery_s = [1, 2]\ncrash_points = 0.5\n'
    assert optional_needs(campaign(tmp_path, generated)) == (CRASH_POINTS, HOLDS)


def test_missing_capability_error_names_the_backends_that_have_it() -> None:
    bare = dataclasses.replace(backends.BACKENDS[0], name="bare", capabilities=())
    bare.check_has({})
    with pytest.raises(NotOnThisBackend) as caught:
        bare.check_has({HOLDS: "the fault hold"}, where="x.toml")
    assert str(caught.value) == (
        "x.toml: backend 'bare' does not support hold points (pausing a node's task at a named point), "
        "which the fault hold needs\n"
        f"  -> use backend {' or '.join(each.name for each in backends.BACKENDS if HOLDS not in each.lacks)}"
    )


def test_selects_the_first_backend_that_can_run_the_campaign(tmp_path: Path) -> None:
    kill = '[[faults]]\nkind = "kill"\n'
    assert backends.first_supporting(campaign(tmp_path, f"{kill}at_s = 1\n")).name == backends.DEFAULT
    assert CRASH_POINTS not in backends.first_supporting(campaign(tmp_path, f'{kill}when = "write:2"\n')).lacks
    assert backends.simulated().simulated
    program = '[system]\ncommand = "{python} -c pass {zk}"\n'
    assert all(each.programs and not each.containers for each in backends.supporting(campaign(tmp_path, program)))
    assert backends.first_supporting(campaign(tmp_path, f'{program}image = "serve:1"\n')).containers


@pytest.mark.parametrize(
    ("options", "place", "where"),
    [
        (Options(mutant="KAFKA-6082"), "", "--mutant"),
        (Options(mutant="KAFKA-6082"), "run/run.json", "run/run.json: `mutant`"),
        (Options(assignment="striped"), "", "--assignment"),
        (Options(selectors={"offline": "offline"}), "", "--selector"),
    ],
)
def test_rejects_builtin_node_options_for_a_program(tmp_path: Path, options: Options, place: str, where: str) -> None:
    """A run that ignored the mutant would report a meaningless result for it."""
    of_program = campaign(tmp_path, '[system]\ncommand = "{python} -c pass {zk}"\n')
    with pytest.raises(UsageError) as caught:
        check(of_program, options, place)
    assert str(caught.value) == (f"{where}: needs built-in nodes, but [system] runs your own program\n  -> remove it")


@pytest.fixture
def no_proxies_named(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (CHOICE_VARIABLE, URL_VARIABLE):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.usefixtures("no_proxies_named")
@pytest.mark.parametrize(
    ("variable", "value", "other"),
    [
        (CHOICE_VARIABLE, "http://127.0.0.1:8474", "an external Toxiproxy server"),
        (URL_VARIABLE, "http://127.0.0.1:8474", "an external Toxiproxy server"),
        (CHOICE_VARIABLE, "path", "a local Toxiproxy binary"),
    ],
)
@needs_linux("the docker backend")
def test_docker_rejects_a_proxy_server_outside_its_network(
    variable: str, value: str, other: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The check needs no Docker engine."""
    monkeypatch.setenv(variable, value)
    contained = next(each for each in backends.BACKENDS if each.containers)
    where = (
        rf"\${variable}: nodes in containers need their proxies inside the Docker network, so they cannot use {other}"
    )
    with pytest.raises(NotOnThisBackend, match=where):
        contained.load().check(None)


@pytest.mark.usefixtures("no_proxies_named")
def test_a_toxiproxy_binary_on_the_path_is_not_the_default(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    binary = tmp_path / BINARY
    binary.touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert configured_server() == proxy_server_choice() == ServerChoice("embedded")
    monkeypatch.setenv(CHOICE_VARIABLE, "path")
    assert configured_server() == ServerChoice("path", str(binary))


@needs_linux("the docker backend")
def test_rejects_kafka_brokers_in_docker_before_anything_starts(tmp_path: Path) -> None:
    with pytest.raises(NotOnThisBackend, match="Apache Kafka brokers cannot run in Docker containers"):
        asyncio.run(ZooKeeperCluster.start(ClusterSettings(), tmp_path, host=DockerHost(), kind=KafkaNodes))
    assert not any(tmp_path.iterdir())


@needs_linux("a user's service")
def test_rejects_a_program_on_the_wrong_host(tmp_path: Path) -> None:
    for image, host in (("", DockerHost()), ("serve:1", LocalHost())):
        settings = ClusterSettings(program=Program(command=("serve", "{zk}"), image=image))
        with pytest.raises(NotOnThisBackend, match="a program with an `image` must run in Docker"):
            asyncio.run(ZooKeeperCluster.start(settings, tmp_path, host=host))


def test_an_unknown_backend_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match=f"there is no backend 'abacus'\n  -> one of {', '.join(backends.NAMES)}"):
        backends.backend("abacus")
