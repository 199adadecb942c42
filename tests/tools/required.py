"""Handles missing prerequisites: the test is skipped, or fails if KC_TEST_REQUIRE (comma-separated) names the
prerequisite.
"""

import importlib.metadata
import os
from types import ModuleType
from typing import NoReturn

import pytest
from packaging.requirements import Requirement

from pytest_kcontroller.runtime.platforms import LINUX


def needs_linux(feature: str) -> pytest.MarkDecorator:
    """Skips a test on other systems, and on their imitations (tests/tools/other_systems)."""
    return pytest.mark.skipif(not LINUX, reason=f"{feature} needs Linux")


def skip_or_fail(name: str, reason: str) -> NoReturn:
    """Skips the test, or fails it if `name` is required."""
    if name in os.environ.get("KC_TEST_REQUIRE", "").split(","):
        pytest.fail(f"{reason}; KC_TEST_REQUIRE requires {name}")
    pytest.skip(reason)


def import_from_ci_group(module: str) -> ModuleType:
    """Imports one of the large packages that tox installs and `make setup` does not."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        skip_or_fail("ci-group", f"{module} is not installed: use tox, or run `pip install --group ci`")


def require_from_ci_group(requirement: str) -> None:
    """Imports nothing, because importing setuptools after pip raises a warning."""
    wanted = Requirement(requirement)
    installed = importlib.metadata.distributions(name=wanted.name)
    if not any(distribution.version in wanted.specifier for distribution in installed):
        skip_or_fail("ci-group", f"{requirement} is not installed: use tox, or run `pip install --group ci`")
