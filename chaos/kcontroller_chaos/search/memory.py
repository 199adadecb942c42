"""Decides how many runs fit in memory side by side. Campaigns differ widely, so each is measured."""

from collections.abc import Sequence

from kcontroller_chaos.search.spec import RunSpec

MARGIN = 2
"""A later run may need this many times the memory of the earlier ones."""


class MemoryBudget:
    def __init__(self, total_bytes: int, first: RunSpec, first_bytes: int) -> None:
        """`first` has already run, and took `first_bytes`."""
        self._total_bytes = total_bytes
        self._peak_bytes = {first.file: first_bytes}
        self._measured = {first.file}

    def observe(self, spec: RunSpec, used_bytes: int, *, has_ended: bool) -> None:
        self._peak_bytes[spec.file] = max(used_bytes, self._peak_bytes.get(spec.file, 0))
        if has_ended:
            self._measured.add(spec.file)

    def admits(self, spec: RunSpec, running: Sequence[RunSpec]) -> bool:
        """A campaign's second run waits until its first has shown what it needs."""
        if not running:
            return True
        if spec.file not in self._measured and any(other.file == spec.file for other in running):
            return False
        return sum(map(self._need_bytes, [spec, *running])) <= self._total_bytes

    def _need_bytes(self, spec: RunSpec) -> int:
        if spec.file in self._measured:
            return MARGIN * self._peak_bytes[spec.file]
        return MARGIN * max(self._peak_bytes.values())
