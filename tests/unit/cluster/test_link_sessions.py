"""Tracking a node's sessions from the events on its link."""

from typing import Any

from pytest_kcontroller.cluster.network.session_relays import LinkSessions


def link(*events: dict[str, Any]) -> LinkSessions:
    sessions = LinkSessions()
    for one in events:
        sessions.take(one)
    return sessions


def granted(connection: int, session: int) -> dict[str, Any]:
    return {"connection": connection, "session": hex(session), "password": "00ff", "timeout_ms": 400}


def closed(connection: int) -> dict[str, Any]:
    return {"connection": connection, "closed": True}


def test_nothing_has_been_granted_yet() -> None:
    assert link().current is None
    assert link(closed(1)).all == ()


def test_a_session_outlives_its_connection() -> None:
    sessions = link(granted(1, 7), closed(1))
    assert sessions.current is not None
    assert (sessions.current.session_id, sessions.current.connected) == (7, False)


def test_session_resumed_on_another_connection_stays_connected() -> None:
    sessions = link(granted(1, 7), granted(2, 7), closed(1))
    assert sessions.current is not None and sessions.current.connected
    assert len(sessions.all) == 1


def test_rejected_node_has_no_session_until_the_next_grant() -> None:
    sessions = link(granted(1, 7), closed(1), {"connection": 2, "refused": True})
    assert sessions.current is None
    sessions.take(granted(3, 8))
    assert sessions.current is not None and sessions.current.session_id == 8
    assert [session.session_id for session in sessions.all] == [7, 8]


def test_new_process_does_not_inherit_the_session() -> None:
    sessions = link(granted(1, 7))
    sessions.begin()
    assert sessions.current is None
    assert [session.session_id for session in sessions.all] == [7]


def test_late_grant_on_an_old_connection_is_not_the_new_process_session() -> None:
    """The old process was killed during its handshake, and ZooKeeper still created the session."""
    sessions = link({"connection": 1, "opened": True})
    sessions.begin()
    sessions.take(granted(1, 7))
    assert sessions.current is None
    assert [session.session_id for session in sessions.all] == [7]
    for event in ({"connection": 4, "opened": True}, granted(4, 8), {"connection": 1, "refused": True}, closed(1)):
        sessions.take(event)
    assert sessions.current is not None
    assert (sessions.current.session_id, sessions.current.connected) == (8, True)
