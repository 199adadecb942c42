"""Connect strings are accepted exactly where ZooKeeper's own clients accept them."""

import pytest

from pytest_kcontroller.zookeeper.connect_string import ConnectString


@pytest.mark.parametrize(
    ("text", "hosts", "chroot", "prefixes"),
    [
        ("a:1", "a:1", "", []),
        ("a:1/", "a:1", "", []),
        ("a:1,[::1]:2/kc", "a:1,[::1]:2", "/kc", ["/kc"]),
        ("a:1/a:9/ü", "a:1", "/a:9/ü", ["/a:9", "/a:9/ü"]),
    ],
)
def test_servers_and_chroot(text: str, hosts: str, chroot: str, prefixes: list[str]) -> None:
    found = ConnectString.parse(text)
    assert (found.hosts, found.chroot, found.prefixes) == (hosts, chroot, prefixes)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("a/kc", "'a' is not HOST:PORT"),
        ("a:1,/kc", "'' is not HOST:PORT"),
        ("a:1/kc/", "the path '/kc/' has an invalid component ''"),
        ("a:1//kc", "has an invalid component ''"),
        ("a:1/x/../y", r"has an invalid component '\.\.'"),
        ("a:1/.", r"has an invalid component '\.'"),
        ("a:1/x\x1b", "has an invalid component"),
        ("a:1/zookeeper/quota", "/zookeeper is reserved by ZooKeeper"),
    ],
)
def test_rejects_invalid_connect_string(text: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        ConnectString.parse(text)
