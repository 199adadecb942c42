"""Plurals and abridged lists."""

from pytest_kcontroller.utils.wording import abridge, pluralize


def test_only_one_is_singular() -> None:
    assert [pluralize(count, "run") for count in (0, 1, 2)] == ["0 runs", "1 run", "2 runs"]
    assert [pluralize(count, "test is", "tests are") for count in (1, 2)] == ["1 test is", "2 tests are"]


def test_a_list_counts_the_items_beyond_its_limit() -> None:
    assert [abridge(range(count), limit=2) for count in (0, 2, 3)] == ["", "0, 1", "0, 1 and 1 more"]
    assert abridge(range(1002), "; ", limit=2, count_format=",") == "0; 1 and 1,000 more"
