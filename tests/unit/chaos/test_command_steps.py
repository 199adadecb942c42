"""The steps that a `command` workload prints, and the keys of its entry."""

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.analysis.clients.applications.activity import Activity
from kcontroller_chaos.campaign.file import Campaign, parse_campaign
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.history.operations import OperationLog
from kcontroller_chaos.runner.run import Options, check
from kcontroller_chaos.workloads.command.pairing import Pairing
from kcontroller_chaos.workloads.command.steps import InvalidStepError, StepParser
from kcontroller_chaos.workloads.process import OperationRecorder
from pytest_kcontroller.cluster.nodes.program.json_lines import Line
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.runtime.real import RealClock, RunStart

WRITE = {"type": "invoke", "f": "write", "value": 1}


def record(*lines: dict[str, Any] | bytes, consumes: list[str] | None = None) -> list[Any]:
    """Records copy 1 of 2, which starts at 50 us and prints line N between N00 and N10 us."""
    log = OperationLog(None)
    parser = StepParser(lambda: (0, 1), lambda ns: ns // 1000, 50, consumes)
    recorder = OperationRecorder(log, RealClock(RunStart.now()))
    pairing = Pairing(recorder, "command-0", copy=1, copies=2, started_us=50, final=False, activity=Activity())
    for number, line in enumerate(lines, 1):
        text = line if isinstance(line, bytes) else json.dumps(line).encode()
        if step := parser.parse(Line(number=number, text=text, earliest_us=number * 100, latest_us=number * 100 + 10)):
            pairing.add(step)
    pairing.close()
    return list(log)


def test_completions_close_the_invoke_of_their_thread_and_the_rest_become_info() -> None:
    steps = record(WRITE, WRITE | {"value": True, "process": 3}, {"type": "ok", "f": "write", "node": 1, "error": None})
    assert [(s["id"], s["process"], s["type"], s["value"], s.get("node")) for s in steps] == [
        (0, 1, "invoke", 1, None),
        (1, 7, "invoke", True, None),
        (0, 1, "ok", 1, 1),
        (1, 7, "info", True, None),
    ]
    assert [step["t_us"] for step in steps[:3]] == [100, 200, 310]


def test_a_completion_without_an_invoke_starts_no_later_than_it_can_have() -> None:
    ok = {"type": "ok", "f": "write"}
    steps = record(ok | {"value": 1}, ok | {"value": 2}, ok | {"value": 3, "start_ns": 250_900, "at_ns": 260_900})
    assert [step["t_us"] for step in steps] == [50, 110, 100, 210, 250, 261]


def test_every_integer_may_be_a_string_of_digits() -> None:
    integers = {"start_ns": 60_000, "at_ns": 70_000, "node": 1, "process": 2}
    ok = {"type": "ok", "f": "write", "value": 1}
    assert record(ok | {name: str(value) for name, value in integers.items()}) == record(ok | integers)


def test_a_write_without_an_invoke_is_marked() -> None:
    steps = record(WRITE, {"type": "ok", "f": "write"}, {"type": "ok", "f": "write", "value": 2})
    assert [step.get("implied") for step in steps] == [None, None, True, True]


def test_other_output_is_skipped_and_a_bom_and_crlf_are_not() -> None:
    read = b'\xef\xbb\xbf{"type": "ok", "f": "read", "value": [1, "a"]}\r'
    steps = record(b"connecting", b"\xff", b"[1]", {"level": "info"}, read)
    assert [(step["type"], step.get("value")) for step in steps] == [("invoke", None), ("ok", [1, "a"])]


@pytest.mark.parametrize(
    "line",
    [
        {"level": "info", "type": "OrderCreated"},
        {"type": "info", "message": "started"},
        {"type": "ok", "f": None},
        {"type": "request", "f": "main.go"},
        {"type": ["ok"], "f": "write"},
        {"f": "write"},
        b"INFO got {'type': 'info', 'id': 1}",
    ],
)
def test_a_log_line_is_no_step_without_a_known_type_and_an_f(line: dict[str, Any] | bytes) -> None:
    assert record(line) == []


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ({"type": "ok", "f": 1}, "`f` is 1"),
        ({"type": "ok", "f": "produce"}, "no built-in workload uses"),
        ({"type": "ok", "f": "read", "value": 1}, "`value` is 1, expected the list"),
        ({"type": "ok", "f": "read", "value": []}, '`f` is "read", but the open invoke'),
        ({"type": "ok", "f": "write", "value": 2}, "`value` is 2, but the open invoke"),
        ({"type": "ok", "f": "write", "node": 2}, "`node` is 2, expected the id of a node (0, 1)"),
        ({"type": "ok", "f": "write", "at_ns": 1_700_000_000 * 10**9}, "CLOCK_MONOTONIC"),
        ({"type": "ok", "f": "write", "at_ns": 1.5}, "as an integer or a string of digits"),
        ({"type": "ok", "f": "write", "process": "a"}, '`process` is "a"'),
        ({"type": "ok", "f": "write", "process": 1}, "`value` is missing"),
        (WRITE | {"value": [2]}, "`value` is [2]"),
        (WRITE | {"value": 2}, "has not completed its invoke in line 1"),
        (WRITE | {"process": 1}, "`value` 1 was written before"),
        (b"{'type': 'ok', 'f': 'write'}", "not one JSON object"),
        (b'{"type": "ok", "f": "write", "value": NaN}', "not a finite number"),
    ],
)
def test_an_invalid_step_names_its_line_and_field(line: dict[str, Any] | bytes, message: str) -> None:
    with pytest.raises(InvalidStepError) as raised:
        record(WRITE, line)
    assert raised.value.line == 2
    assert message in str(raised.value)


def load(keys: str) -> Campaign:
    text = f'[campaign]\nname = "c"\nduration_s = 2\n[[workload]]\nkind = "command"\n{keys}\n'
    return parse_campaign(text.encode(), Path("c.toml"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ("", "`command` is missing"),
        ('command = "no-such-client"', "there is no program 'no-such-client'"),
        ('command = "true {id}"', "unknown placeholder {id}"),
        ('command = "true {nodes:pg}"', "pg"),
        ('command = "true"\nfinal_command = "true | cat"', "final_command"),
        ('command = "true"\nenv = { A = 1 }', "must be a string"),
        ('command = "true"\ndirectory = "no-such"', "there is no directory"),
        ('command = "true"\nprocesses = 0', "less than 1"),
        ('command = "true {nodes}"\n[system]\ncommand = "true {zk}"', "which [system] does not use"),
    ],
)
def test_invalid_keys_are_rejected_when_the_file_is_loaded(keys: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        load(keys)
    assert message in str(raised.value)
    assert "c.toml" in str(raised.value)


def test_the_simulator_rejects_a_command() -> None:
    with pytest.raises(NotOnThisBackend, match="client connections"):
        check(load('command = "true"'), Options(backend="sim"))


def test_a_shrunk_campaign_keeps_the_command() -> None:
    campaign = load('command = "true {bootstrap}"\nprocesses = 2\nstop_s = 1\nenv = { A = "{zk}" }')
    shrunk = parse_campaign(campaign_text(campaign, [], 1, "shrunk").encode(), Path("s.toml"))
    assert shrunk.client_workloads == campaign.client_workloads
    assert shrunk.client_workloads[0].processes == 2


PRODUCE = {"type": "invoke", "f": "produce", "topic": "t", "value": "a"}


def test_a_producer_has_many_records_in_flight_and_may_resend_one() -> None:
    ok = PRODUCE | {"type": "ok", "partition": 0, "offset": -1001}
    steps = record(PRODUCE, PRODUCE | {"value": "b"}, PRODUCE | {"type": "info"}, ok, consumes=[])
    assert [(s["id"], s["type"], s["value"], s.get("partition"), s.get("offset")) for s in steps] == [
        (0, "invoke", "a", None, None),
        (1, "invoke", "b", None, None),
        (0, "info", "a", None, None),
        (2, "invoke", "a", None, None),
        (2, "ok", "a", 0, None),
        (1, "info", "b", None, None),
    ]


@pytest.mark.parametrize("value", ["a", None])
def test_a_value_or_tombstone_may_be_sent_while_it_is_in_flight_and_after_ok(value) -> None:
    invoke = PRODUCE | {"value": value}
    ok = invoke | {"type": "ok"}
    steps = record(invoke, invoke | {"process": 1}, ok | {"process": 1}, ok, invoke, consumes=[])
    assert [(s["id"], s["type"]) for s in steps[2:]] == [(1, "ok"), (0, "ok"), (2, "invoke"), (2, "info")]
    assert {s["value"] for s in steps} == {value}


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ([{"type": "ok", "f": "produce", "topic": "t"}], "`value` is missing"),
        ([PRODUCE | {"topic": None}], "`topic` is missing"),
        ([PRODUCE | {"value": 1}], "as a string"),
        ([PRODUCE | {"acks": 0}], "print `info`"),
        ([PRODUCE | {"type": "ok", "offset": 1}], "`partition` is missing"),
        ([PRODUCE | {"type": "ok", "f": "consume"}], "key `consumes`"),
    ],
)
def test_invalid_record_steps(lines: list[dict[str, Any]], message: str) -> None:
    with pytest.raises(InvalidStepError, match=message):
        record(*lines, consumes=["other"])


@pytest.mark.parametrize("f", ["produce", "consume"])
@pytest.mark.parametrize(
    ("fields", "value"),
    [
        ({"value_base64": "AP8="}, "\x00\udcff"),
        ({"value_base64": "AP8=", "value": {"id": 1}}, "\x00\udcff"),
        ({"value_base64": "w6k="}, "é"),
        ({"value": "\udcc3\udca9"}, "é"),
        ({"value_base64": ""}, ""),
        ({"value_base64": None}, None),
        ({"value_base64": None, "value": "a"}, "a"),
    ],
)
def test_equal_bytes_are_recorded_as_one_value(f, fields, value) -> None:
    steps = record({"type": "ok", "f": f, "topic": "t", **fields}, consumes=["t"])
    assert [step["value"] for step in steps] == [value, value]


@pytest.mark.parametrize(
    "line",
    [
        {"value_base64": "AP8"},
        {"value_base64": "b'AP8='"},
        {"value_base64": "é"},
        {"value_base64": 17},
        {"value": {"id": 1}},
        b'{"type": "ok", "f": "produce", "topic": "t", "value": "\xff"}',
    ],
)
def test_the_error_for_bytes_in_another_form_names_the_field(line) -> None:
    if isinstance(line, dict):
        line = {"type": "ok", "f": "produce", "topic": "t", **line}
    with pytest.raises(InvalidStepError, match="`value_base64`"):
        record(line, consumes=[])


@pytest.mark.parametrize("f", ["produced", "send", "Consume", "expect"])
def test_a_step_with_a_topic_must_be_one_that_is_checked(f: str) -> None:
    step = {"type": "ok", "f": f, "topic": "orders", "value": "1"}
    with pytest.raises(InvalidStepError, match=f'`f` is "{f}", expected "produce", "consume".* another name'):
        record(step, consumes=["orders"])
    assert record(step), "a service without Kafka may have topics of its own"
    assert record({"type": "ok", "f": f}, consumes=["orders"])


def test_a_write_with_a_topic_needs_a_final_command() -> None:
    text = json.dumps({"type": "ok", "f": "write", "topic": "orders", "value": "1"}).encode()
    line = Line(number=1, text=text, earliest_us=100, latest_us=110)
    assert StepParser(lambda: (0, 1), int, 50, [], checks_writes=True).parse(line)
    with pytest.raises(InvalidStepError, match='expected "produce", "consume"'):
        StepParser(lambda: (0, 1), int, 50, [], checks_writes=False).parse(line)
