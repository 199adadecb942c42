"""Counts the requests that the chosen assignment strategy rejected."""

from collections import Counter
from collections.abc import Iterator, Sequence

from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import PluginJudged
from pytest_kcontroller.model.history.codes import Note, NoteCode
from pytest_kcontroller.model.situations import ALLOWS_NONE, ALLOWS_VALUE, PLACED_BY_DEFAULT, REJECTED


def judged_requests(history: History) -> list[Event]:
    """Returns one event for each call of the strategy."""
    return [event for event in history.of(PluginJudged) if event["reason"] is None]


class Rejections:
    """Sums up the `judged_requests` of one or more runs. Runs of 0.9.0 and earlier mark no request as rejected."""

    def __init__(self, requests: Sequence[Event]) -> None:
        self._requests = requests
        self._counts = Counter[str]()
        for request in requests:
            self._counts.update(request["situations"])

    @property
    def placed_nothing(self) -> bool:
        rejected = self._counts[REJECTED]
        return rejected > 0 and rejected == len(self._requests)

    @property
    def placed_nothing_after_none(self) -> bool:
        return self.placed_nothing and self._counts[ALLOWS_NONE] > 0

    @property
    def allows_returned_only_none(self) -> bool:
        return self.placed_nothing_after_none and not self._counts[ALLOWS_VALUE]

    def notes(self) -> Iterator[str]:
        rejected = self._counts[REJECTED]
        if rejected > len(self._requests) / 2:
            name = self._requests[0]["plugin"]
            note = f"the assignment strategy {name} rejected most requests: {rejected:,} of {len(self._requests):,}"
            if self.allows_returned_only_none:
                note += "; every call of allows() returned None"
            yield Note(NoteCode.MOSTLY_REJECTED, note)
        if self._counts[PLACED_BY_DEFAULT]:
            name = self._requests[0]["plugin"]
            yield f"the default strategy placed the initial topics that {name} rejected (`assignment_fallback`)"
