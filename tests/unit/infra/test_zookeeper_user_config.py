"""A user's ZooKeeper settings cannot add lines to zoo.cfg, or replace what the harness chooses."""

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.zookeeper.ensemble import check_peer_proxies
from pytest_kcontroller.infra.zookeeper.user_config import parse_config


def test_settings_become_lines_and_read_only_mode_a_system_property():
    config = parse_config({"readonlymode.enabled": True, "zookeeper.skipACL": "yes", "maxClientCnxns": 2})
    assert config.lines == ("readonlymode.enabled=true", "skipACL=yes", "maxClientCnxns=2")
    assert config.jvm == ("-Dreadonlymode.enabled=true",)


@pytest.mark.parametrize(
    "name",
    ["clientPort", "clientPortAddress", "secureClientPort", "dataLogDir", "server.4", "zookeeper.admin.enableServer"],
)
def test_reserved_settings_are_rejected(name):
    with pytest.raises(UsageError, match=f"{name} cannot be set"):
        parse_config({name: 1})


@pytest.mark.parametrize(
    "settings",
    [{"a": "1\nb=2"}, {"a": "1\r"}, {"a": "1\\"}, {"a": None}, {"a\nb": 1}, {"a=b": 1}, {"a b": 1}, {1: 1}, ["a=1"]],
)
def test_text_that_is_not_one_setting_is_rejected(settings):
    with pytest.raises(UsageError):
        parse_config(settings)


@pytest.mark.parametrize("name", ["reconfigEnabled", "sslQuorum", "quorum.auth.enableSasl"])
def test_peer_proxies_exclude_settings_that_need_direct_links(name):
    check_peer_proxies(3, embedded=True, config=parse_config({name: False}))
    with pytest.raises(UsageError, match=f"does not work with {name}=true"):
        check_peer_proxies(3, embedded=True, config=parse_config({name: True}))


@pytest.mark.parametrize(
    ("count", "embedded", "message"), [(1, True, "needs an ensemble"), (3, False, "not containers")]
)
def test_peer_proxies_need_an_embedded_ensemble(count, embedded, message):
    with pytest.raises(UsageError, match=message):
        check_peer_proxies(count, embedded=embedded, config=parse_config({}))
