"""Puts parallel runs back into the order in which they started, so that no result depends on the number of jobs."""

from bisect import insort
from collections.abc import Iterator
from operator import itemgetter

from kcontroller_chaos.search.spec import RunSummary


class InOrder:
    """Holds each finished run back until all earlier ones have finished. Positions count from 0."""

    def __init__(self) -> None:
        self._waiting: list[tuple[int, RunSummary]] = []
        self._released = 0

    def add(self, position: int, run: RunSummary) -> None:
        insort(self._waiting, (position, run), key=itemgetter(0))

    def due(self) -> Iterator[RunSummary]:
        """Releases the runs that wait for no other."""
        while self._waiting and self._waiting[0][0] <= self._released:
            yield self._release()

    def rest(self) -> Iterator[RunSummary]:
        """Releases all runs. Call it once the missing ones will not finish."""
        while self._waiting:
            yield self._release()

    def _release(self) -> RunSummary:
        self._released += 1
        _, run = self._waiting.pop(0)
        return run
