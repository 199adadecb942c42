"""The `box` fixture for tests of controller events and state machines."""

from collections.abc import Iterator

import pytest

from tests.tools.controller_box import ControllerBox


@pytest.fixture
def box() -> Iterator[ControllerBox]:
    """A ControllerBox with brokers 1, 2 and 3. Call `start` after preparing ZooKeeper."""
    with ControllerBox(brokers=(1, 2, 3)) as box:
        yield box
