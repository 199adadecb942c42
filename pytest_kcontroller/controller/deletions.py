"""Tracks topics that are being deleted.

Source: topicsToBeDeleted, topicsWithDeletionStarted and topicsIneligibleForDeletion in
kafka.controller.ControllerContext (3.9).
"""

from collections.abc import Iterable, Mapping


class Deletions:
    """The deletion state of topics. Always empty with `delete.topic.enable = false`."""

    def __init__(self) -> None:
        self._queued: dict[str, None] = {}
        self._started: dict[str, None] = {}
        self._ineligible: dict[str, None] = {}

    @property
    def queued(self) -> Mapping[str, None]:
        """The topics whose deletion was requested and has not finished."""
        return self._queued

    @property
    def started(self) -> Mapping[str, None]:
        """The queued topics whose partitions are NonExistent and whose replicas are being deleted."""
        return self._started

    @property
    def ineligible(self) -> Mapping[str, None]:
        """The queued topics that are blocked by an offline broker, a reassignment or a failed replica deletion."""
        return self._ineligible

    def queue(self, topics: Iterable[str]) -> None:
        self._queued |= dict.fromkeys(topics)

    def start(self, topics: Iterable[str]) -> None:
        self._started |= dict.fromkeys(topics)

    def mark_ineligible(self, topics: Iterable[str]) -> list[str]:
        """Marks the queued topics among `topics` as ineligible. Returns them, sorted."""
        marked = sorted(topic for topic in topics if topic in self._queued)
        self._ineligible |= dict.fromkeys(marked)
        return marked

    def mark_eligible(self, topics: Iterable[str]) -> None:
        for topic in topics:
            self._ineligible.pop(topic, None)

    def forget(self, topic: str) -> None:
        for topics in (self._queued, self._started, self._ineligible):
            topics.pop(topic, None)
