"""A long value is stored in a short form, and gets the verdict of the whole value."""

import base64
import json

import pytest

from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, shorten_record
from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.analysis.clients.records.values import MAX_BYTES, shorten
from kcontroller_chaos.workloads.command.record_steps import record_fields
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.fixtures.cluster.shared_values import SharedValues
from tests.tools.histories.record_expectations import evaluate, stored_logs, violated_checks

PADDING = "x" * 5000
FIRST, SECOND = (f"{PADDING}{number}" for number in (1, 2))


def record(value, topic="out", offset=0, **fields):
    place = {"topic": topic, "partition": 0, "offset": offset, "leader_epoch": 0, "timestamp_ms": 0}
    return ConsumedRecord(**place, **({"key": None, "value": value} | fields))


def step(f, **fields):
    return {"id": 99, "workload": "own", "process": 0, "type": "ok", "f": f, "t_us": 1, "topic": "out", **fields}


def read(entry, topic, values, *, whole=False):
    """With `whole`, the step is that of release 2.1.0."""
    records = [record(value.encode(), topic, offset) for offset, value in enumerate(values)]
    if not whole:
        records = [shorten_record([Expectation(**entry)], one) for one in records]
    return step("topic-read", topic=topic, logs=stored_logs({0: Log(end=len(values), records=records)}))


def consumed(**value):
    return step("client-consume", **record_fields({"f": "consume", "topic": "out", **value}, ["out"], ValueError))


def processing(entry, steps):
    (result,) = evaluate(entry, steps, consumes=["out"], invariant="consumers-process-records")["invariants"]
    return result


def invoice(order):
    return json.dumps({"padding": PADDING, "order": order})


@pytest.mark.parametrize("data", [b"x" * 500_000, bytes(range(256)) * 2000, "\N{ROCKET}".encode() * 500], ids=len)
def test_the_short_form_is_small_and_depends_on_the_last_byte(data):
    short = shorten(data)
    assert len(short) < MAX_BYTES
    assert short.startswith(data[:100])
    assert shorten(short) == short != shorten(data[:-1] + b"?")


def test_both_fields_of_a_step_give_the_short_form():
    encoded = base64.b64encode(FIRST.encode()).decode()
    assert consumed(value=FIRST) == consumed(value_base64=encoded)
    assert consumed(value=FIRST)["value"] == shorten(FIRST.encode()).decode()


def test_no_long_field_of_a_record_is_stored():
    data = FIRST.encode()
    entry = Expectation(topic="out", identity="header:id")
    short = shorten_record([entry], record(data, key=data, headers=(("id", data), ("empty", None))))
    assert len(json.dumps(dump_logs({0: Log(records=[short], aborted=[short])}))) < len(data)


@pytest.mark.parametrize("whole", [False, True])
@pytest.mark.parametrize(
    ("keys", "source", "output"),
    [
        ({}, [FIRST, SECOND], [FIRST, SECOND]),
        ({"identity": "json:order"}, [invoice(1), invoice(2)], [invoice(1), invoice(2)]),
        ({"identity": "json:order", "source_identity": "value"}, ["1", "2"], [invoice(1), invoice(2)]),
        ({"identity": "json:order", "source_identity": "value"}, [FIRST, SECOND], [invoice(FIRST), invoice(SECOND)]),
        ({"source_identity": "json:order"}, [invoice(1), invoice(2)], ["1", "2"]),
    ],
)
def test_an_identity_reads_the_whole_value(keys, source, output, whole):
    entry = {"topic": "out", "source": "in", "no_duplicates": True} | keys

    def violated(values):
        steps = [read(entry, "in", source, whole=whole), read(entry, "out", values, whole=whole)]
        return violated_checks(evaluate(entry, steps))

    assert violated(output) == set()
    assert violated(output[:1]) == {"nothing-lost"}
    assert violated([*output, output[1]]) == {"no-duplicates"}


def test_an_alternative_has_its_own_identity():
    entry = {"topic": "out", "messages": [FIRST, 2], "alternatives": ["dead"], "alternative_identity": "json:order"}
    steps = [read(entry, "out", [FIRST]), read(entry, "dead", [invoice(2)])]
    assert violated_checks(evaluate(entry, steps)) == set()


def test_a_long_value_without_its_identity_is_unknown():
    entry = {"topic": "out", "messages": [1], "identity": "json:id"}
    assert "has no identity" in violated_checks(evaluate(entry, [read(entry, "out", [invoice(1)])]))


def test_the_steps_of_an_earlier_run_declare_whole_values():
    entry = {"topic": "out"}
    value = f"{PADDING}\N{ROCKET}"
    steps = [step("client-expect", value=value), step("client-consume", value=value)]
    steps.append(read(entry, "out", [value], whole=True))
    assert violated_checks(evaluate(entry, steps, consumes=["out"])) == set()


@pytest.mark.parametrize(("orders", "verdict"), [([1, 2], "held"), ([1, 1, 2], "held"), ([2], "violated")])
def test_a_consumer_is_compared_by_the_short_form(orders, verdict):
    entry = {"topic": "out", "messages": [1, 2], "identity": "json:order"}
    steps = [consumed(value=invoice(order)) for order in orders]
    steps.append(read(entry, "out", [invoice(1), invoice(2)]))
    assert processing(entry, steps)["verdict"] == verdict


def test_a_lossy_decoding_after_a_plain_beginning_is_unknown():
    entry = {"topic": "out", "messages": [FIRST, f"{PADDING}\N{ROCKET}"]}
    steps = [consumed(value=FIRST), consumed(value=f"{PADDING}?"), read(entry, "out", entry["messages"])]
    assert "`value_base64`" in processing(entry, steps)["seen"]


def test_the_reports_and_logs_of_a_test_share_one_whole_value():
    values = SharedValues()
    reported = values.share(FIRST.encode())
    assert reported == FIRST.encode()
    assert values.share_record(record(FIRST.encode())).value is reported
