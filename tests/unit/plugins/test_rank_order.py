"""Ranks compare as in Python, except that NaN comes last."""

from itertools import product
from math import inf

import pytest

from kcontroller_plugins._rank_order import lowest_ranked


def ranks_with(number):
    """Returns nested ranks of several lengths. Each float is a new object."""
    heads = [(), (0,), (0, 1), (float(number),), (float(number), 0)]
    return [(head, *tail) for head, tail in product(heads, [(), (0,), (float(number),)])]


def test_nested_ranks_compare_as_if_nan_were_infinite():
    pairs = product(ranks_with("nan"), ranks_with("nan"))
    references = product(ranks_with(inf), repeat=2)
    for pair, reference in zip(pairs, references, strict=True):
        expected = [broker for broker in (0, 1) if reference[broker] == min(reference)]
        assert lowest_ranked(dict(enumerate(pair))) == expected, pair


@pytest.mark.parametrize("ranks", [{0: (1,), 1: [2]}, {0: ((1,), 0), 1: ([1], 1)}])
def test_a_tuple_and_a_list_cannot_be_compared(ranks):
    with pytest.raises(TypeError, match="cannot be compared"):
        lowest_ranked(ranks)
