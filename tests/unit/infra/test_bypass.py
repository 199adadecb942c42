"""Bypass detection, with scripted responses from ZooKeeper."""

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest

from pytest_kcontroller.errors import BypassError
from pytest_kcontroller.infra.zk_proxy import bypass
from pytest_kcontroller.infra.zk_proxy.bypass import BypassDetector
from pytest_kcontroller.infra.zk_proxy.traffic import RelayedSession, Traffic
from pytest_kcontroller.infra.zookeeper.four_letter_words import ClientConnection, Dump
from pytest_kcontroller.infra.zookeeper.view import WordNotAllowedError
from pytest_kcontroller.model.cluster import Address

SERVER, RELAYED, DIRECT = (Address("127.0.0.1", port) for port in (1, 2, 3))
SESSION = 0xA


class ScriptedView:
    """Returns one (peer, session is alive) pair per check, repeating the last."""

    members = (SERVER,)

    def __init__(self, responses: Sequence[tuple[Address | None, bool | None]]) -> None:
        self._responses = list(responses)

    async def connections(self) -> dict[int, tuple[Address, ClientConnection]]:
        peer, self.lives = self._responses.pop(0) if len(self._responses) > 1 else self._responses[0]
        return {} if peer is None else {SESSION: (SERVER, ClientConnection(peer, 3000))}

    async def dump(self) -> Dump:
        if self.lives is None:
            raise WordNotAllowedError("dump")
        return Dump(frozenset([SESSION] if self.lives else []), {})


@pytest.mark.parametrize(
    ("responses", "is_bypass"),
    [
        ([(RELAYED, True)], False),
        ([(DIRECT, True)], True),
        ([(DIRECT, False), (DIRECT, False), (None, False)], False),  # closed, but still listed
        ([(DIRECT, None), (None, None)], False),
        ([(DIRECT, False)], True),  # a follower may not list every session
        ([(DIRECT, None)], True),
    ],
)
def test_briefly_listed_closed_session_is_not_a_bypass(
    responses: list[tuple[Address | None, bool | None]], is_bypass: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bypass, "RECHECK_S", 0)
    traffic = Traffic()
    traffic.add_local_address(RELAYED)
    traffic._sessions[SESSION] = RelayedSession(SESSION, b"", 3000, SERVER)
    view: Any = ScriptedView(responses)
    check = BypassDetector(traffic, view, "/kc", (), tuple).check("the proxy is cut")
    if is_bypass:
        with pytest.raises(BypassError, match="session 0xa was opened through the proxy and is now connected directly"):
            asyncio.run(check)
    else:
        asyncio.run(check)
