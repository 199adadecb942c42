"""On macOS, psutil's `environ()` occasionally raises an error that is not one of psutil's own."""

import subprocess
from unittest.mock import Mock

import psutil
import pytest

from pytest_kcontroller.fixtures import leaks
from pytest_kcontroller.infra.supervision.processes import leftovers


@pytest.mark.parametrize("error", [OSError, SystemError])
@pytest.mark.parametrize("list_processes", [leftovers, leaks._processes])
def test_a_process_whose_environment_cannot_be_read_is_skipped(list_processes, error, monkeypatch):
    environ = Mock(side_effect=error)
    monkeypatch.setattr(psutil.Process, "environ", environ)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE):
        assert not list_processes()
    assert environ.called
