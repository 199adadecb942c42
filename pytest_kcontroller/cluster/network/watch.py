"""`LinkWatch` tells a fault whether the nodes' traffic really passes the proxies that it has changed."""

from collections.abc import Awaitable, Callable, Generator
from contextlib import contextmanager
from contextvars import ContextVar


class LinkWatch:
    """Covers the links that are impaired or reset within `covering()`, also by tasks started there, until `close`.

    The cluster finds the watch through `current_watch`, so a plugin's fault is covered without doing anything. Only a
    cluster of a user's program reports bypasses: other nodes know no addresses but those of their proxies.
    """

    def __init__(self, on_bypass: Callable[[], None] = lambda: None) -> None:
        self._on_bypass = on_bypass
        self.bypass: str | None = None
        """Describes the first connection that was found around one of the proxies."""
        self.notes: list[str] = []
        """After `close`: reasons to doubt that the fault affected the nodes' traffic. They are not proof."""
        self.closed = False
        self.finish: Callable[[], Awaitable[None]] | None = None
        """Set by a cluster while it reports to this watch."""

    @contextmanager
    def covering(self) -> Generator[None]:
        token = current_watch.set(self)
        try:
            yield
        finally:
            current_watch.reset(token)

    def report(self, bypass: str) -> None:
        if self.bypass is None:
            self.bypass = bypass
            self._on_bypass()

    async def close(self) -> None:
        """Checks the links a last time. Call it before they are healed. Idempotent."""
        finish, self.finish = self.finish, None
        self.closed = True
        if finish is not None:
            await finish()


current_watch: ContextVar[LinkWatch | None] = ContextVar("current_watch", default=None)
