"""Handles missing prerequisites: the test is skipped, or fails if KC_TEST_REQUIRE (comma-separated) names the
prerequisite.
"""

from __future__ import annotations

import os
from typing import NoReturn

import pytest


def skip_or_fail(name: str, reason: str) -> NoReturn:
    """Skips the test, or fails it if `name` is required."""
    if name in os.environ.get("KC_TEST_REQUIRE", "").split(","):
        pytest.fail(f"{reason}; KC_TEST_REQUIRE requires {name}")
    pytest.skip(reason)
