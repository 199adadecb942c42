"""Which old node images are removed after a build."""

from datetime import UTC, datetime, timedelta

import pytest

from pytest_kcontroller.cluster.hosts.docker.image import KEPT, KEPT_FOR, last_used, unused

NOW = datetime(2026, 12, 1, tzinfo=UTC)
CREATED = "2026-11-30T12:00:00.5Z"


def test_keeps_the_newest_and_the_recently_used_images() -> None:
    recent = {f"recent-{number}": NOW - number * timedelta(minutes=5) for number in range(KEPT + 2)}
    old = {f"old-{number}": NOW - KEPT_FOR - (number + 1) * timedelta(days=1) for number in range(KEPT + 2)}
    assert unused({}) == []
    assert unused(recent) == []
    assert unused(old | recent) == list(old)
    assert unused(old | {"new": NOW}) == [f"old-{number}" for number in range(KEPT - 1, KEPT + 2)]


@pytest.mark.parametrize(
    ("more", "expected"),
    [
        ({"Metadata": {"LastTagTime": "2026-11-30T13:16:55.053723731Z"}}, (13, 16, 55, 53723)),
        ({"Metadata": {"LastTagTime": "0001-01-01T00:00:00Z"}}, (12, 0, 0, 500000)),
        ({"Metadata": {}}, (12, 0, 0, 500000)),
        ({}, (12, 0, 0, 500000)),
    ],
)
def test_last_use_is_the_last_tag_time(more: dict[str, object], expected: tuple[int, ...]) -> None:
    assert last_used({"Created": CREATED, **more}) == datetime(2026, 11, 30, *expected, tzinfo=UTC)


def test_image_without_timestamps_is_the_oldest() -> None:
    assert last_used({}) == last_used({"Created": "", "Metadata": None}) < NOW - timedelta(days=365_000)
