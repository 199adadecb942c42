"""Parametrizes a test with a table."""

import pytest


def table(names, rows):
    """Parametrizes a test with rows that are named by their rule."""
    return pytest.mark.parametrize(names, list(rows.values()), ids=list(rows))
