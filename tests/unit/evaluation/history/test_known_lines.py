"""Reading a history uses the events that are still in memory, and parses and validates the other lines."""

import json
from pathlib import Path

from kcontroller_chaos.history.lines import read_lines

EVENTS = [{"writer": "engine", "seq": seq, "t_us": 0, "kind": "a-plugin.event"} for seq in range(3)]


def write(path: Path, events: list[dict[str, object]], end: str = "") -> Path:
    path.write_text("".join(f"{json.dumps(event)}\n" for event in events) + end)
    return path


def test_a_known_event_is_not_copied(tmp_path: Path) -> None:
    path = write(tmp_path / "engine.jsonl", EVENTS)
    events = read_lines(path, known={"engine": [None, EVENTS[1]], "node-0": EVENTS}).events
    assert events == EVENTS
    assert [read is written for read, written in zip(events, EVENTS, strict=True)] == [False, True, False]


def test_the_other_lines_are_still_checked(tmp_path: Path) -> None:
    path = write(tmp_path / "engine.jsonl", [EVENTS[0], EVENTS[1] | {"t_us": "5"}], end='{"wri')
    file = read_lines(path, known={"engine": [EVENTS[0], None]})
    assert [error.where for error in file.invalid] == [f"{path}:2"]
    assert file.cut == f"{path}:3"
