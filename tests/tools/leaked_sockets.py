"""Collects sockets leaked by kafka-python after each test, so that their warnings do not fail a later test.

kafka-python 3.0.12 sometimes leaks a socket if the client is closed while it connects, because the task that would
close the socket is never cancelled.
"""

import gc
from collections.abc import Iterator

import pytest

IGNORED = "ignore:unclosed <socket:ResourceWarning"


@pytest.fixture(autouse=True)
def leaked_sockets(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    """Clears pytest's captured log records first: logged exceptions keep their frames, and so the client, alive."""
    yield
    caplog.get_records("setup").clear()
    caplog.get_records("call").clear()
    gc.collect()
