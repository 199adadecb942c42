"""Time limits pause while a debugger waits, and tracebacks show only plugin code."""

import bdb
import itertools
import sys

import pytest

from pytest_kcontroller.runtime.debugger import ignoring_breakpoints
from pytest_kcontroller.runtime.plugin_guard import SLICES, CallTimeoutError, call_with_timeout, wait_slices
from pytest_kcontroller.runtime.tracebacks import format_traceback


def limit_expires():
    waits = list(itertools.islice(wait_slices(1.0), 2 * SLICES))
    return len(waits) < 2 * SLICES


def test_a_limit_pauses_only_at_the_prompt():
    expired = []

    class Debugger(bdb.Bdb):
        def user_line(self, frame):
            expired.append(limit_expires())
            self.set_continue()

    def plugin():
        expired.append(limit_expires())

    call_with_timeout(60, lambda: Debugger().runcall(plugin))
    assert expired == [False, True]


def test_breakpoints_are_ignored_only_in_the_block(monkeypatch):
    stops = []
    monkeypatch.setattr(sys, "breakpointhook", stops.append)
    with ignoring_breakpoints():
        sys.breakpointhook("inside")
    sys.breakpointhook("after")
    assert stops == ["after"]


def test_a_timeout_has_the_stack():
    def spin():
        while True:
            pass

    with pytest.raises(CallTimeoutError) as timeout:
        call_with_timeout(0.1, spin)
    assert ", in spin" in timeout.value.stack


def test_a_traceback_has_the_cause_and_no_absolute_path():
    def plugin():
        try:
            int("x")
        except ValueError as error:
            raise KeyError(1) from error

    with pytest.raises(KeyError) as raised:
        call_with_timeout(60, plugin)
    text = format_traceback(raised.value)
    assert text.index('int("x")') < text.index("KeyError: 1")
    assert 'File "/' not in text
    assert "plugin_guard" not in text
