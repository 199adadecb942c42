"""The code for Windows and macOS that also runs on Linux."""

import signal

import pytest

from pytest_kcontroller import shell
from pytest_kcontroller.runtime import platforms, starvation


@pytest.mark.parametrize(
    ("words", "variables", "expected"),
    [
        (["replay", r"C:\runs\a-1"], {}, r"replay C:\runs\a-1"),
        (["replay", r"C:\my runs", ""], {}, r'replay "C:\my runs" ""'),
        (["pytest", "t.py::test[a,b]"], {}, 'pytest "t.py::test[a,b]"'),
        (["check", 'rack="a"'], {}, 'check "rack=""a"""'),
        (["replay", "it's $5"], {}, "replay 'it''s $5'"),
        (["replay", "a b\\"], {}, "replay 'a b\\'"),
        (["replay", "r"], {"A": r"C:\a b;D:\c", "B": "1"}, r'cmd /c "set A=C:\a b;D:\c&& set B=1&& replay r"'),
        (["replay", "a b"], {"A": "1"}, "$env:A='1'; replay \"a b\""),
        (["replay", "r"], {"A": "x&y"}, "$env:A='x&y'; replay r"),
    ],
)
def test_a_windows_command_is_quoted_for_its_shells(words, variables, expected):
    assert shell.join(words, variables, windows=True) == expected


def test_a_posix_command_starts_with_its_variables():
    assert shell.join(["replay", "a b"], {"A": "x y"}, windows=False) == "A='x y' replay 'a b'"


@pytest.mark.parametrize(
    ("name", "expected"),
    [("aux", "aux_"), ("COM1.log", "COM1_.log"), ("a:b", "a_b"), ("a.", "a_"), ("auxiliary", "auxiliary")],
)
def test_only_windows_changes_a_file_name(monkeypatch, name, expected):
    assert platforms.file_name(name) == name
    monkeypatch.setattr(platforms, "WINDOWS", True)
    assert platforms.file_name(name) == expected


def test_waking_on_windows_is_no_ctrl_c_and_lets_a_real_one_through(monkeypatch):
    monkeypatch.setattr(platforms, "WINDOWS", True)
    received = []
    original = signal.signal(signal.SIGINT, lambda number, frame: received.append(number))
    try:
        with platforms.waking() as wake:
            wake()
            assert received == []
            signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, original)
    assert received == [signal.SIGINT] * 2


@pytest.mark.parametrize(("cpu_s", "starved_s"), [(0.0, 0.0), (0.04, 0.0), (0.25, 0.75), (1.0, 0.0), (2.0, 0.0)])
def test_without_schedstat_only_a_busy_process_counts_as_starved(monkeypatch, cpu_s, starved_s):
    monkeypatch.setattr(starvation, "monotonic_ns", iter([0, 10**9]).__next__)
    monkeypatch.setattr(starvation.EstimatedTimes, "cpu_time_s", iter([0.0, cpu_s]).__next__)
    assert starvation.EstimatedTimes().starved_s() == starved_s
