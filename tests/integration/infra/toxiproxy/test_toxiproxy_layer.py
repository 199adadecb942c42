"""KToxiproxy, the client of the `toxiproxy` fixture, on both servers."""

import socket
from collections.abc import Iterator

import pytest
import toxiproxy
from toxiproxy.exceptions import InvalidToxic, NotFound, ProxyExists

from pytest_kcontroller import InvalidProxy, KToxiproxy, ToxicExists
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.proxy import client as toxiproxy_client
from pytest_kcontroller.infra.proxy.shared import prefix
from tests.tools.toxiproxy_servers import Server, Upstream, embedded, passes

UPSTREAM = "127.0.0.1:1"


@pytest.fixture
def kclient(server: Server) -> Iterator[KToxiproxy]:
    found = KToxiproxy(f"http://{server.host}:{server.port}")
    yield found
    found.close()


def test_is_compatible_with_toxiproxy_python(kclient: KToxiproxy, upstream: Upstream) -> None:
    assert isinstance(kclient, toxiproxy.Toxiproxy)
    assert kclient.running()
    assert kclient.version().count(".") in (0, 2)  # a real server built from source reports "git"
    proxy = kclient.create(upstream=upstream.address, name="p")
    assert isinstance(proxy, toxiproxy.Proxy)
    passes(*upstream.connect(proxy.listen))
    with proxy.down(), pytest.raises(ConnectionRefusedError):
        upstream.connect(proxy.listen)
    created = proxy.add_toxic(type="latency", attributes={"latency": 5})
    assert vars(created) == vars(proxy.toxics()["latency_downstream"])
    changed = proxy.update_toxic(created.name, attributes={"jitter": 1}, toxicity=0.5)
    assert (changed.attributes, changed.toxicity) == ({"latency": 5, "jitter": 1}, 0.5)
    assert proxy.get_toxic("none") is None
    assert proxy.destroy_toxic(created.name)
    assert kclient.reset()
    assert kclient.destroy("p")
    assert kclient.get_proxy("p") is None


def test_several_servers_in_one_process(kclient: KToxiproxy) -> None:
    with embedded() as other:
        other_client = KToxiproxy(f"http://{other.host}:{other.port}")
        kept = other_client.create(UPSTREAM, "theirs")
        kclient.create(UPSTREAM, "ours")
        assert (set(kclient.proxies()), set(other_client.proxies())) == ({"ours"}, {"theirs"})
        assert kept.enabled
        other_client.close()
        assert other.call("GET", "/proxies").json() == {}, "close() deletes the proxies that the client created"


def test_errors_have_specific_types_and_the_server_message(kclient: KToxiproxy) -> None:
    proxy = kclient.create(UPSTREAM, "p")
    with pytest.raises(ProxyExists, match=r"^proxy already exists \(POST http://127.0.0.1:\d+/proxies\)$"):
        kclient.create(UPSTREAM, "p")
    with pytest.raises(InvalidProxy, match="missing required field: upstream"):
        kclient.create("", "q")
    with pytest.raises(EnvironmentFailure, match="address already in use"):
        kclient.create(UPSTREAM, "q", listen=proxy.listen)
    with pytest.raises(InvalidToxic, match="invalid toxic type"):
        proxy.add_toxic(type="nonsense")
    proxy.add_toxic(type="noop")
    with pytest.raises(ToxicExists, match="toxic already exists"):
        proxy.add_toxic(type="noop")
    proxy.destroy()
    for call in (proxy.destroy, proxy.toxics, proxy.enable, lambda: proxy.listen, lambda: proxy.destroy_toxic("noop")):
        with pytest.raises(NotFound, match="proxy not found"):
            call()


def test_unresponsive_server_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(toxiproxy_client, "HTTP_TIMEOUT_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = KToxiproxy(f"http://127.0.0.1:{silent.getsockname()[1]}")
        with pytest.raises(EnvironmentFailure, match="no response from toxiproxy"):
            client.proxies()
        assert not client.running()
        client.close()


def test_context_managers_restore_the_previous_state(kclient: KToxiproxy) -> None:
    off = kclient.create(UPSTREAM, "off", enabled=False)
    with off.down():
        assert not off.enabled
    assert not off.enabled
    proxy = kclient.create(UPSTREAM, "p")
    with proxy.toxic(type="latency", attributes={"latency": 1}) as toxic:
        assert set(proxy.toxics()) == {toxic.name}
    with proxy.toxic(type="latency") as toxic:
        proxy.destroy_toxic(toxic.name)
    proxy.add_toxic(type="bandwidth", attributes={"rate": 10}, toxicity=0.25, stream="upstream")
    before = kclient._call("GET", "/proxies")
    with kclient.restored():
        proxy.update(upstream="127.0.0.1:2")
        proxy.update_toxic("bandwidth_upstream", attributes={"rate": 20})
        proxy.add_toxic(type="noop")
        off.destroy()
        kclient.create(UPSTREAM, "new").add_toxic(type="noop")
    assert kclient._call("GET", "/proxies") == before


def test_close_restores_existing_proxies(kclient: KToxiproxy, server: Server) -> None:
    other_client = KToxiproxy(kclient.url)
    for name in ("changed", "destroyed", "replaced", "made anew", "taken away", "as it was"):
        other_client.create(UPSTREAM, name).add_toxic(type="latency", attributes={"latency": 5}, toxicity=0.5)
    other_client.create(UPSTREAM, "off", enabled=False)
    before = server.call("GET", "/proxies").json()
    existing = kclient.proxies()
    existing["changed"].destroy_toxic("latency_downstream")
    existing["changed"].update(upstream="127.0.0.1:2")
    kclient.destroy("destroyed")
    kclient.populate([{"name": "replaced", "upstream": "127.0.0.1:2"}, {"name": "ours", "upstream": UPSTREAM}])
    kclient.destroy("made anew")
    kclient.create("127.0.0.1:2", "made anew")
    existing["taken away"].add_toxic(type="noop")
    other_client.destroy("taken away")
    kclient.reset()
    kclient.close()
    del before["taken away"]
    assert server.call("GET", "/proxies").json() == before
    other_client.close()


def test_close_does_not_restore_toxics_of_a_cluster_link(kclient: KToxiproxy, server: Server) -> None:
    """The cluster may have healed the link in the meantime."""
    other_client = KToxiproxy(kclient.url)
    for name in (f"{prefix(0)}0-1-control", "somebody's"):
        other_client.create(UPSTREAM, name).add_toxic(type="timeout")
    kclient.reset()
    kclient.close()
    toxics = {name: len(proxy["toxics"]) for name, proxy in server.call("GET", "/proxies").json().items()}
    assert toxics == {f"{prefix(0)}0-1-control": 0, "somebody's": 1}
    other_client.close()


def test_populate_returns_all_proxies_and_keeps_ports(kclient: KToxiproxy) -> None:
    kept = kclient.create(UPSTREAM, "p")
    kept.add_toxic(type="noop")
    before = kept.listen
    both = kclient.populate([{"name": "p", "upstream": UPSTREAM}, {"name": "q", "upstream": UPSTREAM}])
    assert [proxy.name for proxy in both] == ["p", "q"]
    assert (both[0].listen, set(both[0].toxics())) == (before, {"noop_downstream"})
    with pytest.raises(InvalidProxy, match="missing required field: upstream at proxy 1"):
        kclient.populate([{"name": "r"}])
    kclient.destroy_all()
    assert kclient.proxies() == {}


def test_names_may_contain_any_characters(kclient: KToxiproxy) -> None:
    proxy = kclient.create(UPSTREAM, "a b?c=ü#1")
    proxy.add_toxic(type="noop", name="50% & more")
    assert set(proxy.toxics()) == {"50% & more"}
    assert proxy.destroy_toxic("50% & more")
    assert kclient.destroy(proxy)
