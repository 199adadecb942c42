"""The message and base classes of WaitTimeoutError."""

from pathlib import Path

import pytest

from pytest_kcontroller.errors import EnvironmentFailure, WaitTimeoutError


def test_wait_timeout_shows_last_state_in_first_line() -> None:
    with pytest.raises(TimeoutError) as raised:
        raise WaitTimeoutError("a controller is elected", seen="nobody", timeout_s=2.5, look_at=Path("runs/1"))
    assert isinstance(raised.value, EnvironmentFailure)
    assert raised.value.exit_status == 6
    assert str(raised.value).splitlines() == [
        "condition not met within 2.5 s: a controller is elected: nobody",
        "  -> see runs/1 for details",
    ]
