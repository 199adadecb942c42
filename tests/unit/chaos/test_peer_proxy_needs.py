"""Which campaigns get proxies between ZooKeeper's servers, and where they can run."""

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.runner.run import Options, check, cluster_settings, setting_notes
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.infra.jvm.java import ZOOKEEPER_HOME

LAG = '[[faults]]\nkind = "lagging_follower"\ntarget = "node:0"\nat_s = 1\n'
ISOLATION = '[[faults]]\nkind = "zookeeper_isolate_server"\nat_s = 1\n'
GENERATED_LAG = '[generator]\nfaults = ["kill", "lagging_follower"]\n'
SYSTEM = '[system]\ncommand = "{python} -m service {zk}"\n'


@pytest.fixture
def load(tmp_path):
    def load_with(servers, text):
        file = tmp_path / "campaign.toml"
        file.write_text(f'[campaign]\nname = "a"\nduration_s = 60\n[cluster]\nzookeeper = {servers}\n{text}')
        return load_campaign(file)

    return load_with


@pytest.mark.parametrize(
    ("servers", "text", "supported", "proxies"),
    [
        (1, LAG + "lag_ms = 5000", ["sim"], False),
        (1, GENERATED_LAG, ["sim"], False),
        (3, LAG + "lag_ms = 1500", ["process"], True),
        (3, GENERATED_LAG, ["process"], True),
        (3, SYSTEM + LAG, ["process"], True),
        (3, ISOLATION, ["process"], True),
        (3, '[[faults]]\nkind = "zookeeper_pause"\nat_s = 1\n', ["process", "kafka", "docker"], False),
    ],
)
def test_backends_and_proxies(load, tmp_path, servers, text, supported, proxies):
    campaign = load(servers, text)
    assert [backend.name for backend in backends.supporting(campaign)] == supported
    assert cluster_settings(campaign, Options(out=tmp_path)).peer_proxies is proxies


@pytest.mark.parametrize(
    ("servers", "text", "message"),
    [
        (1, ISOLATION, "needs an ensemble"),
        (1, SYSTEM + LAG, "needs an ensemble"),
        (3, LAG + "lag_ms = 1501", "use at most 1500"),
        (3, ISOLATION + 'server = "all"', "'all' is not known"),
    ],
)
def test_an_impossible_fault_is_rejected(load, servers, text, message):
    with pytest.raises(UsageError, match=message):
        load(servers, text)


@pytest.mark.parametrize(
    ("servers", "text", "options", "message"),
    [
        (1, LAG, {"backend": "process"}, "ZooKeeper lag without `zookeeper = 3`"),
        (3, ISOLATION, {"backend": "docker"}, "does not support links between ZooKeeper servers"),
        (3, LAG, {"zookeeper_image": "zookeeper:3.9"}, "need embedded servers"),
    ],
)
def test_an_unsuitable_backend_is_rejected(load, tmp_path, servers, text, options, message):
    with pytest.raises(NotOnThisBackend, match=message):
        check(load(servers, text), Options(out=tmp_path, **options))


@pytest.mark.parametrize(("servers", "lag_ms", "noted"), [(3, 600, False), (3, 601, True), (1, 1500, False)])
def test_a_real_lag_near_the_session_timeout_gets_a_note(load, servers, lag_ms, noted):
    campaign = load(servers, f"session_timeout_ms = 1200\n{LAG}lag_ms = {lag_ms}")
    assert ["can expire the sessions" in note for note in campaign.notes] == [True] * noted


@pytest.mark.parametrize(
    ("version", "text", "noted"), [("3.6.1", LAG, True), ("3.6.2", LAG, False), ("3.6.1", "", False)]
)
def test_peer_proxies_on_an_old_zookeeper_get_a_note(load, tmp_path, monkeypatch, version, text, noted):
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib" / f"zookeeper-{version}.jar").touch()
    monkeypatch.setenv(ZOOKEEPER_HOME, str(tmp_path))
    notes = setting_notes(load(3, text), Options(out=tmp_path))
    assert ["peer proxies need ZooKeeper 3.6.2" in note for note in notes] == [True] * noted
