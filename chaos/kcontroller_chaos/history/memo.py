"""Lets the analysis of a growing history continue where that of the previous check ended.

Work is reused only after a comparison of its input with today's. A late or changed event therefore costs time, but
cannot change a result.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, NamedTuple, cast
from weakref import WeakKeyDictionary

from kcontroller_chaos.history.read import History


class _Fold(NamedTuple):
    given: object
    items: tuple[Any, ...]
    state: Any


class Table:
    """What was derived for each subject, such as a replica."""

    def __init__(self) -> None:
        self._entries: dict[Hashable, tuple[object, list[Any]]] = {}

    def get[Item](
        self,
        subject: Hashable,
        inputs: object,
        derive: Callable[..., Iterable[Item]],
        *arguments: object,
        lasts: Callable[[Item], bool] = lambda item: True,
    ) -> list[Item]:
        """Returns the items of `derive(*arguments)`. They are reused for equal `inputs`, if each of them `lasts`.

        `inputs` is a copy of what `derive` reads, besides the table's `given`.
        """
        entry = self._entries.get(subject)
        if entry is not None and entry[0] == inputs:
            return entry[1]
        items = list(derive(*arguments))
        if all(map(lasts, items)):
            self._entries[subject] = inputs, items
        return items


class Memo:
    """What was derived from the earlier histories of one run."""

    def __init__(self) -> None:
        self._folds: dict[Hashable, _Fold] = {}

    def serve(self, history: History) -> None:
        """Makes this the memo of `history`. What was derived from earlier histories may change, so use them no more."""
        _MEMOS[history] = self

    def fold[Item, State](
        self,
        name: Hashable,
        items: Sequence[Item],
        start: Callable[[], State],
        extend: Callable[[State, Sequence[Item]], None],
        *,
        given: object = None,
    ) -> State:
        """Returns the state from `start` after `extend` has added `items` to it. `given` is all else that the two read.

        It continues the last state of this name, if `given` is equal and `items` begins with that state's items.
        """
        items = tuple(items)
        last = self._folds.pop(name, None)  # if `extend` raises, its state is incomplete
        if last is None or last.given != given or last.items != items[: len(last.items)]:
            last = _Fold(given, (), start())
        extend(last.state, items[len(last.items) :])
        self._folds[name] = _Fold(given, items, last.state)
        return cast(State, last.state)

    def select[Item](self, name: Hashable, items: Sequence[Item], is_wanted: Callable[[Item], bool]) -> Sequence[Item]:
        """Returns the wanted items. `is_wanted` may read only the item."""
        return self.fold(name, items, list[Item], lambda found, more: found.extend(filter(is_wanted, more)))

    def table(self, name: Hashable, *, given: object) -> Table:
        """Returns a table that keeps its entries for as long as `given` stays equal."""
        return self.fold((Table, name), (), Table, lambda table, items: None, given=given)


_MEMOS: WeakKeyDictionary[History, Memo] = WeakKeyDictionary()


def memo_of(history: History) -> Memo:
    """Returns the memo that serves the history, or else an empty one."""
    return _MEMOS.get(history) or Memo()
