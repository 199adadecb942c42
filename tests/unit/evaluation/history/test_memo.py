"""The analysis of a growing history reuses earlier work only where that changes nothing."""

from dataclasses import replace

import pytest

from kcontroller_chaos.history import History, read_history
from kcontroller_chaos.history.memo import Memo
from kcontroller_chaos.invariants import check_all
from tests.tools.stored_runs import CURRENT


@pytest.mark.parametrize(
    ("items", "given", "added"),
    [("abc", 1, "c"), ("ab", 1, ""), ("axbc", 1, "axbc"), ("ba", 1, "ba"), ("a", 1, "a"), ("abc", 2, "abc")],
)
def test_a_fold_continues_only_if_its_input_has_just_grown(items, given, added):
    memo = Memo()
    memo.fold("letters", "ab", list, list.extend, given=1)
    seen = []

    def extend(state, more):
        state += more
        seen.extend(more)

    assert memo.fold("letters", items, list, extend, given=given) == list(items)
    assert seen == list(added)


def test_an_interrupted_fold_starts_again():
    def interrupt(state, more):
        state.append(more[0])
        raise KeyboardInterrupt

    memo = Memo()
    memo.fold("letters", "a", list, list.extend)
    with pytest.raises(KeyboardInterrupt):
        memo.fold("letters", "abc", list, interrupt)
    assert memo.fold("letters", "abc", list, list.extend) == ["a", "b", "c"]


def growing(whole: History, steps: int, *, has_gaps: bool):
    """Yields ever longer histories. With `has_gaps`, each lacks other events, as if they were written late."""
    for step in range(1, steps + 1):
        events = list(whole.events[: len(whole.events) * step // steps])
        if has_gaps:
            del events[step::29]
        yield replace(whole, events=tuple(events))
    yield whole


@pytest.mark.parametrize("has_gaps", [False, True])
def test_verdicts_on_a_growing_history_equal_those_without_a_memo(has_gaps):
    memo = Memo()
    for history in growing(read_history(CURRENT / "history"), 6, has_gaps=has_gaps):
        memo.serve(history)
        assert check_all(history) == check_all(history.copy())
