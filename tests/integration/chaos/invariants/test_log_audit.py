"""The auditors of logs and followers accept a correct broker under faults, and report a changed line of its code."""

import inspect
import textwrap

import pytest

from kcontroller_chaos import search
from pytest_kcontroller.broker.log import Log
from pytest_kcontroller.broker.log_dir import LogDir
from pytest_kcontroller.broker.replication.fetcher import Fetcher, Followed

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = { name = "logs", duration_s = 9 }
topics = [{ name = "orders", replicas = [[1, 2]], config = { "flush.messages" = "3", "flush.ms" = "700" } }]
workload = [{ kind = "produce", acks = 1, rate = 10, timeout_s = 1 }]
faults = [
    { kind = "pause", target = "node:2", at_s = 0.5, duration_s = 0.4 },
    { kind = "partition", mode = "data", target = "node:2", at_s = 2, duration_s = 2 },
    { kind = "kill", target = "node:1", at_s = 3, duration_s = 3 },
]

[cluster]
nodes = 3
session_timeout_ms = 1000
config = { "replica.high.watermark.checkpoint.interval.ms" = 200 }
"""
BUGS = [
    (Fetcher, "follow", "truncating=True", "truncating=False", "truncations-are-exact", "not-compared"),
    (Fetcher, "_apply_end_offset", "truncate_to(offset)", "truncate_to(0)", "truncations-are-exact", "too-much"),
    (Followed, "fetch_entry", "=self.leader_epoch", "=-1", "appends-are-valid", "not-fetched"),
    (Fetcher, "_append", "return ErrorCode.NONE", "return -1", "followers-fetch-in-time", "delayed"),
    (Log, "_append", ">= limits.messages", "> limits.messages", "flushes-in-time", "flush.messages"),
    (LogDir, "save", "log.high_watermark", "log.end_offset", "checkpoints-are-valid", "high-watermark"),
]


def _entries():
    spec = search.RunSpec(campaign=CAMPAIGN, backend="sim", keep=False)
    (run,) = search.run(spec, [1], executor=search.InProcessExecutor())
    return {entry["name"]: entry for entry in run.invariants}


def test_correct_broker_holds():
    entries = _entries()
    assert {entries[name]["verdict"] for *_, name, _ in BUGS} == {"held"}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug[-1])
def test_changed_line_is_reported(bug, monkeypatch):
    cls, method, before, after, invariant, rule = bug
    function, defined = getattr(cls, method), {}
    source = textwrap.dedent(inspect.getsource(function))
    assert before in source
    exec(source.replace(before, after), function.__globals__, defined)
    monkeypatch.setattr(cls, method, defined[method])
    entry = _entries()[invariant]
    assert (entry["verdict"], (entry["witness"] or {}).get("rule")) == ("violated", rule)
