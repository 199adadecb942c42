"""Triggers on znodes, the target `server-of:` and `zookeeper_wipe`: matching, validation and a simulated run."""

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.transactions import WIPE, txn_event
from kcontroller_chaos.runner.znode_triggers import explain_missed, wait_for_znode
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.txn import Op, Txn

HEAD = '[campaign]\nname = "znodes"\nduration_s = 6\n'
PYTHON = f'"{sys.executable}"'  # the path may have a space
SYSTEM = f"[system]\ncommand = '{PYTHON} -c pass {{zk}}'\n"
LOG: list[tuple[int, str, tuple[Op, ...]]] = [
    (1, "create", (Op(type="create", path="/a/leader", ephemeral=True),)),
    (2, "multi", (Op(type="error", code=0), Op(type="error", code=-110))),
    (2, "multi", (Op(type="check", path="/a/leader"), Op(type="create2", path="/a/data"), Op(type="set", path="/b"))),
    (2, "close-session", ()),
    (1, "set", (Op(type="set", path="/a/leader"),)),
    (1, "close-session", ()),
    (3, "create", (Op(type="create", path="/a/leader", ephemeral=True),)),
    (4, "delete", (Op(type="delete", path="/a/leader"),)),
    (3, "close-session", ()),
    (0, WIPE, ()),
]
"""Session, type and operations. A transaction's zxid is its index."""


class Source:
    def __init__(self, events: list[Event]) -> None:
        self._events = events

    def poll(self) -> list[Event]:
        events, self._events = self._events, []
        return events


def feed_of_log() -> Feed:
    txns = [
        Txn(zxid=n, session=session, cxid=0, time_ms=0, type=kind, ops=ops)
        for n, (session, kind, ops) in enumerate(LOG)
    ]
    feed = Feed(Source([]), Source([txn_event(txn, txn.zxid, txn.zxid * 1_000_000) for txn in txns]))
    feed.poll()
    return feed


@pytest.mark.parametrize(
    ("trigger", "since", "zxid"),
    [
        ("znode.created:/a/leader", 0, 0),
        ("znode.created:/a/leader", 1, 6),
        ("znode.created:/a/*", 1, 2),
        ("znode.changed:/b", 0, 2),
        ("znode.changed:/a/**", 0, 4),
        ("znode.deleted:/a/*", 1, 5),
        ("znode.deleted:/a/leader", 6, 7),
        ("znode.deleted:/a/*", 8, 9),
    ],
)
def test_fires_at_the_first_matching_transaction(trigger: str, since: int, zxid: int) -> None:
    async def fired() -> Event:
        async with within(5):
            return await wait_for_znode(trigger, feed_of_log(), since=since)

    assert asyncio.run(fired())["zxid"] == zxid


def test_a_missed_trigger_names_an_earlier_match() -> None:
    assert "it last happened 6.000 s into the run" in explain_missed("znode.created:/a/leader", feed_of_log(), since=9)
    assert explain_missed("znode.created:/c", feed_of_log(), since=9) == ""


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ('kind = "zookeeper_pause"\nwhen = "znode.created"', "has no path"),
        ('kind = "zookeeper_pause"\nwhen = "znode.created:my/leader"', "must start with `/`"),
        ('kind = "zookeeper_pause"\nat_s = 1\nuntil = "znode.deleted:/a/../b"', "a name cannot be . or .."),
        ('kind = "zookeeper_pause"\nwhen = "znode.create:/a"', "znode.created:PATH"),
        ('kind = "zookeeper_pause"\nat_s = 1\ntarget = "server-of:node:7"', "there is no node 7"),
        ('kind = "zookeeper_pause"\nat_s = 1\ntarget = "server-of:others"', "does not name one node"),
        ('kind = "zookeeper_pause"\nat_s = 1\ntarget = "server-of:controller"', "needs built-in nodes"),
        ('kind = "zookeeper_pause"\nat_s = 1\ntarget = "server-of:node:1"\nserver = "all"', "remove one of them"),
        ('kind = "kill"\nat_s = 1\ntarget = "server-of:node:1"', "kill cannot target one ZooKeeper server"),
    ],
)
def test_invalid_faults_are_rejected(tmp_path: Path, fault: str, message: str) -> None:
    (file := tmp_path / "c.toml").write_text(f"{HEAD}{SYSTEM}[[faults]]\n{fault}\n")
    with pytest.raises(UsageError) as raised:
        load_campaign(file)
    assert message in str(raised.value)


@pytest.mark.parametrize(
    "table", ['[[faults]]\nkind = "zookeeper_wipe"\nat_s = 1', '[generator]\nfaults = ["zookeeper_wipe"]']
)
def test_wipe_is_rejected_with_brokers(tmp_path: Path, table: str) -> None:
    (file := tmp_path / "c.toml").write_text(f"{HEAD}{table}\n")
    with pytest.raises(UsageError, match="zookeeper_wipe works only with your own service"):
        load_campaign(file)


SIMULATED = """
[cluster]
session_timeout_ms = 1000

[[faults]]
kind = "pause"
at_s = 1
until = "znode.deleted:/controller"

[[faults]]
kind = "kill"
when = "znode.created:/controller"

[[faults]]
kind = "pause"
when = "znode.created:/brokers"
if_possible = true
"""


@pytest.mark.slow
def test_simulated_run_and_its_replay(tmp_path: Path) -> None:
    (file := tmp_path / "c.toml").write_text(HEAD + SIMULATED)
    assert main(["campaign", "run", str(file), "--backend", "sim", "--out", str(tmp_path / "runs")]) == 0
    (run,) = (path.parent for path in (tmp_path / "runs").glob("*/*/run.json"))
    events: list[Any] = [json.loads(line) for line in (run / "history" / "engine.jsonl").read_text().splitlines()]
    paused, killed = (event for event in events if event["kind"] == "fault.applied")
    assert killed["t_us"] > paused["t_us"] and killed["node"] != paused["node"]
    (skipped,) = (event["why"] for event in events if event["kind"] == "fault.skipped")
    assert skipped.startswith("znode.created:/brokers did not happen in 6 s; it last happened ")
    assert main(["replay", str(run), "--out", str(tmp_path / "again")]) == 0
