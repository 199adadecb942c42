"""A campaign whose faults could never run or be observed is rejected, with line and key, before anything starts."""

from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.file import Campaign, load_campaign
from kcontroller_chaos.faults.kill import Kill
from pytest_kcontroller.errors import UsageError

STILL = 'when = "write:1"\nstill_ms = 1500\n'


def loaded(directory: Path, kind: str, lines: str, nodes: int = 3) -> Campaign:
    kind, _, mode = kind.partition(":")
    text = f'[campaign]\nname = "x"\nduration_s = 20\n[cluster]\nnodes = {nodes}\nsession_timeout_ms = 1000\n'
    text += f'[[faults]]\nkind = "{kind}"\n' + (f'mode = "{mode}"\n' if mode else "") + lines
    (directory / "x.toml").write_text(text)
    return load_campaign(directory / "x.toml")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "lines", "nodes", "message"),
    [
        ("depose", STILL, 3, "`faults.still_ms`"),
        ("graceful_stop", STILL, 3, "expires its session (timeout 1000 ms), so graceful_stop cannot be observed"),
        ("restart", STILL, 3, "restart cannot be observed"),
        ("reset:zookeeper", STILL, 3, "reset:zookeeper cannot be observed"),
        ("latency:control", "at_s = 1\ndelay_ms = 0\n", 3, "a delay of 0 ms"),
        ("latency:zookeeper", "at_s = 1\ndelay_ms = 0\n", 3, "a delay of 0 ms"),
        ("latency:control", "at_s = 1\ndelay_ms = 40000\njitter_ms = 30000\n", 3, "add up to 70000 ms"),
        (
            "slicer:control",
            "at_s = 1\naverage_size = 1000\ndelay_us = 11111\n",
            3,
            "`faults.average_size`: 10000 bytes in chunks of up to 1000 pause for only 99.999 ms",
        ),
        ("slicer:control", "at_s = 1\n", 1, "needs at least 2 nodes"),
        ("partition:control", "at_s = 1\n", 1, "needs at least 2 nodes, but the cluster has 1"),
        ("partition:majorities-ring", "at_s = 1\n", 3, "needs at least 4 nodes"),
        ("reset:control", "at_s = 1\n", 1, "needs at least 2 nodes"),
        ("flap:control", "at_s = 1\n", 1, "needs at least 2 nodes"),
        ("clock_jump", "at_s = 1\nby_s = -3\n", 3, "`faults.by_s`"),
        ("stall:sender", "at_s = 1\nbroker = 3\n", 3, "there is no node 3"),
        *(
            (
                kind,
                "at_s = 1\npeer = 7\n",
                3,
                "x.toml:11: `faults.peer`: there is no node 7\n  -> use 0 to 2, or -1 for all",
            )
            for kind in ("latency:control", "timeout:control", "partition:control", "flap:control", "reset:control")
        ),
        (
            "timeout:control",
            'at_s = 1\ntarget = "node:1"\npeer = 1\n',
            3,
            "`faults.peer`: node 1 has no link to itself",
        ),
    ],
)
def test_unobservable_fault_is_rejected_unless_optional(
    tmp_path: Path, kind: str, lines: str, nodes: int, message: str
) -> None:
    with pytest.raises(UsageError) as raised:
        loaded(tmp_path, kind, lines, nodes)
    assert message in str(raised.value)
    assert "x.toml:" in str(raised.value)
    (note,) = loaded(tmp_path, kind, lines + "if_possible = true\n", nodes).notes
    assert message.replace("\n  ", " ") in note


@pytest.mark.parametrize("kind", ["bounce", "kill", "pause", "session_expiry:server", "latency:control"])
def test_long_still_ms_is_allowed_if_the_session_may_end(tmp_path: Path, kind: str) -> None:
    assert loaded(tmp_path, kind, STILL).faults[0].pause_ms == 1500


@pytest.mark.parametrize("kind", ["depose", "graceful_stop", "restart"])
def test_short_still_ms_is_allowed(tmp_path: Path, kind: str) -> None:
    loaded(tmp_path, kind, STILL.replace("1500", "100"))


def test_slicer_accepts_the_documented_minimum_pause(tmp_path: Path) -> None:
    loaded(tmp_path, "slicer:control", "at_s = 1\naverage_size = 1000\ndelay_us = 11112\n")


class BrokenRepr(Exception):
    def __repr__(self) -> str:
        raise self


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (lambda: True, "`faults.kind`: check_placement() of kill returned True"),
        (lambda: ("kind", "never"), "check_placement() of kill returned ('kind', 'never')"),
        (lambda: 1 // 0, "check_placement() of kill failed: ZeroDivisionError("),
        (lambda: BrokenRepr().__repr__(), "failed: <BrokenRepr whose repr raises BrokenRepr>"),
    ],
)
def test_broken_check_placement_is_reported(
    answer: Any, message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Kill, "check_placement", lambda fault, at: answer())
    with pytest.raises(UsageError) as raised:
        loaded(tmp_path, "kill", "at_s = 1\n")
    assert message in str(raised.value)


def test_added_node_can_be_the_peer(tmp_path: Path) -> None:
    join = '[[workload]]\nkind = "admin"\naction = "add_node"\nat_s = 1\n'
    assert loaded(tmp_path, "latency:control", f"at_s = 5\npeer = 3\n{join}").faults[0].fault.parameters["peer"] == 3


HEAD = '[campaign]\nname = "x"\nduration_s = 20\n'
FAULT = '[[faults]]\nid = "{}"\nkind = "kill"\n{}\n'


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            FAULT.format("a", 'when = "observed:b"') + FAULT.format("b", 'when = "healed:a"'),
            "x.toml:7: `faults.when`: faults wait for each other: 'a' for 'b', 'b' for 'a'\n  -> start one of them",
        ),
        (
            FAULT.format("c", 'when = "healed:a"')
            + FAULT.format("a", 'when = "healed:b"')
            + FAULT.format("b", 'when = "healed:d"')
            + FAULT.format("d", 'when = "observed:a"'),
            "x.toml:11: `faults.when`: faults wait for each other: 'a' for 'b', 'b' for 'd', 'd' for 'a'",
        ),
    ],
)
def test_trigger_cycle_is_rejected(tmp_path: Path, text: str, message: str) -> None:
    (tmp_path / "x.toml").write_text(HEAD + text)
    with pytest.raises(UsageError) as raised:
        load_campaign(tmp_path / "x.toml")
    assert message in str(raised.value)


def test_trigger_chain_is_not_a_cycle(tmp_path: Path) -> None:
    """A crash point's argument is not a fault id, and `until` times out."""
    chain = FAULT.format("a", 'at_s = 1\nuntil = "observed:b"') + FAULT.format("b", 'when = "observed:a"')
    chain += FAULT.format("1", 'when = "write:1"\nat_s = 1') + FAULT.format("c", 'when = "healed:b"')
    (tmp_path / "x.toml").write_text(HEAD + chain)
    assert len(load_campaign(tmp_path / "x.toml").faults) == 4


def test_overlong_campaign_name_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "x.toml").write_text(HEAD.replace('"x"', f'"{"x" * 300}"'))
    with pytest.raises(
        UsageError, match=r"x.toml:2: `campaign.name`: 300 characters are too many .*\n  -> use at most 200"
    ):
        load_campaign(tmp_path / "x.toml")


@pytest.mark.parametrize(
    ("cluster", "message"),
    [
        (
            '[cluster]\nkafka_compat = ["x"]\n',
            "x.toml:5: `cluster.kafka_compat`: 'x' is not a Kafka 3.9 behaviour that kafka_compat can enable"
            "\n  -> available: ",
        ),
        (
            '[cluster]\nkafka_compat = ["KAFKA-1188"]\n',
            "`cluster.kafka_compat`: 'KAFKA-1188' is not a Kafka 3.9 behaviour",
        ),
        (
            '[cluster]\nselectors = { offline = "oflfine" }\n',
            "x.toml:5: `cluster.selectors`: unknown leader selector 'oflfine'\n  -> did you mean `offline`?",
        ),
        (
            '[cluster.selectors]\npreferred = "preferred"\noffline = { name = "offline", x = 1 }\n',
            "x.toml:6: `cluster.selectors`: the leader selector 'offline' ",
        ),
        (
            '[cluster]\nassignment = "stripes"\n',
            "x.toml:5: `cluster.assignment`: unknown assignment strategy 'stripes'\n  -> did you mean `striped`?",
        ),
    ],
)
def test_unknown_plugin_name_reports_file_and_line(tmp_path: Path, cluster: str, message: str) -> None:
    (tmp_path / "x.toml").write_text(HEAD + cluster)
    with pytest.raises(UsageError) as raised:
        load_campaign(tmp_path / "x.toml")
    assert message in str(raised.value)
    assert ("is a --plugin missing?" in str(raised.value)) == ("x = 1" not in cluster), (
        "not for a plugin that is loaded"
    )
