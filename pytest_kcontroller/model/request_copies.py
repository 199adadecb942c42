"""Keeps `copy.deepcopy(request)` from copying the cluster for a strategy that never reads `topics`."""

from copy import deepcopy
from dataclasses import fields
from typing import Any, NamedTuple

from pytest_kcontroller.model.cluster_view import LazyTopics


class _PendingCopy(NamedTuple):
    original: LazyTopics


def copy_topics_lazily(request_class: Any) -> None:
    """Wraps the slot `topics` of a dataclass. In a deep copy, it becomes a dictionary at the first read."""
    slot = request_class.topics

    def read(request: Any) -> Any:
        topics = slot.__get__(request)
        if isinstance(topics, _PendingCopy):
            slot.__set__(request, deepcopy(topics.original))
        return slot.__get__(request)

    def copy(request: Any, memo: dict[int, Any]) -> Any:
        copied = object.__new__(type(request))
        for field in fields(request):
            value = slot.__get__(request) if field.name == "topics" else getattr(request, field.name)
            if isinstance(value, LazyTopics):
                value = _PendingCopy(value)
            elif not isinstance(value, _PendingCopy):
                value = deepcopy(value, memo)
            object.__setattr__(copied, field.name, value)
        return copied

    request_class.topics = property(read, slot.__set__)
    request_class.__deepcopy__ = copy
