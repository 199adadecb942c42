"""The session ids of probes, which share a prefix so that their lines in ZooKeeper's log can be recognised."""

import re
import secrets

_PREFIX = 0x6B637072
"""The upper half of an id: "kcpr" in ASCII. A real session id starts with its server's number, which is never 0x6b here."""
_LOGGED_ID = re.compile(rf"\b{_PREFIX:#x}[0-9a-f]{{8}}\b")


def new_probe_id() -> int:
    """Returns a random session id that no session has."""
    return _PREFIX << 32 | secrets.randbits(32)


def names_probe(line: str) -> bool:
    """Whether a line of ZooKeeper's log contains the session id of a probe."""
    return _LOGGED_ID.search(line) is not None
