"""Keeps code that only writes a note from failing a test or a run."""

from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def best_effort() -> Iterator[None]:
    """Ignores every error but an interrupt. It also decorates a function that returns nothing.

    A user's object or patch may call `pytest.fail` or `sys.exit`, which raise no `Exception`.
    """
    try:
        yield
    except KeyboardInterrupt:
        raise
    except BaseException:  # noqa: BLE001
        return
