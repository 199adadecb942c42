"""The leader epoch cache: the first offset of each leader epoch (KIP-101, KIP-279).

It has no file, because every batch carries its epoch. Only an epoch without records is forgotten in a restart, and a
leader assigns its epoch again before it serves a request. Source (3.9): LeaderEpochFileCache.
"""

from bisect import bisect_right
from typing import NamedTuple

UNDEFINED = -1
"""The epoch, and the offset, in the response for an epoch that the log knows nothing about."""


class _Entry(NamedTuple):
    epoch: int
    start_offset: int


class LeaderEpochCache:
    def __init__(self) -> None:
        self._entries: list[_Entry] = []
        """Strictly increasing in both fields."""

    @property
    def latest(self) -> int | None:
        return self._entries[-1].epoch if self._entries else None

    def assign(self, epoch: int, start_offset: int) -> None:
        """Starts an epoch unless it is the latest. It replaces the epochs that are not before it in both fields."""
        entries = self._entries
        if epoch < 0 or epoch == self.latest:
            return
        while entries and (entries[-1].epoch > epoch or entries[-1].start_offset >= start_offset):
            entries.pop()
        if epoch != self.latest:
            entries.append(_Entry(epoch, start_offset))

    def truncate_to(self, offset: int) -> None:
        while self._entries and self._entries[-1].start_offset >= offset:
            self._entries.pop()

    def end_offset_for(self, epoch: int, log_end_offset: int) -> tuple[int, int]:
        """Returns the largest known epoch up to `epoch` (`epoch` itself if there is none), and where it ends."""
        if epoch == self.latest:
            return epoch, log_end_offset
        higher = bisect_right(self._entries, epoch, key=lambda entry: entry.epoch)
        if epoch < 0 or higher == len(self._entries):
            return UNDEFINED, UNDEFINED
        return self._entries[higher - 1].epoch if higher else epoch, self._entries[higher].start_offset

    def epoch_at(self, offset: int) -> int:
        later = bisect_right(self._entries, offset, key=lambda entry: entry.start_offset)
        return self._entries[later - 1].epoch if later else UNDEFINED
