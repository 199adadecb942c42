"""The error for a write without a file name says which disk is full."""

import errno
import sys

import pytest

from pytest_kcontroller.errors import write_failure


@pytest.mark.skipif(sys.platform != "linux", reason="/proc stands for a disk without free space")
def test_the_full_disk_is_named(monkeypatch):
    monkeypatch.setenv("TMPDIR", "/proc")
    failure = write_failure(OSError(errno.ENOSPC, "Full"))
    assert failure.what == "a write failed: Full; the disk of the temporary directory /proc is full"
