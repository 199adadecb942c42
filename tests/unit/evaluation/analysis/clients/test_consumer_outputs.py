"""Which output stands for which input: sinks, `where`, and the numbers of `{n}`."""

import pytest

from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, shorten_record
from tests.tools.histories.consumer_runs import RELAY, ROWS, SINK, ConsumerRun
from tests.tools.histories.record_topics import assert_lines
from tests.tools.named_rows import table

A, B, C = 100_000_001, 100_000_002, 100_000_003
HELD = "held"
B_IS_LOST = f"violated: *lost 1 message: 'out' lacks '{B}'*"
PADDING = "x" * 5000


def sink(*lines, doubt=""):
    run = ConsumerRun(expect=[SINK]).fetch(1).input(1, "a", "b", "c").commit(2, 3).write(2, ROWS, *lines)
    run.logs[ROWS][0].doubt = doubt
    return run


def filtered(*outputs):
    run = ConsumerRun(expect=[RELAY | {"where": "^big"}]).fetch(1)
    return run.input(1, "big 1", "not big", "big 2").output(2, *outputs)


def orders(*outputs, **keys):
    return ConsumerRun(expect=[RELAY | keys]).fetch(1).numbered(1, A, B, C).output(2, *outputs)


def pipeline(*results):
    """`own` writes batches, and `next` a line for each of their orders."""
    run = orders(f"[{A},{B}]", f"[{C}]").command("next", expect=[{"source": "out", "command": "cat rows"}])
    return run.fetch(1, 0, "out-0").write(3, "next-sink-0", *results)


def produced_to(topic, *outputs):
    """`own` commits all three orders, and the relay sees records for `topic`."""
    counts = {f"{topic}-0": 3}
    settings = {"client_id": "app", "acks": -1, "idempotent": True, "transactional": False}
    run = orders(*outputs).commit(2, 3)
    return run.event(2, "traffic.produced", sent=counts, acknowledged=counts, ends=counts, **settings)


def with_one_key():
    run = ConsumerRun(expect=[RELAY | {"identity": "key"}]).fetch(1)
    for value in ("a", "b"):
        run.step(1, "produce", "feed", topic="in", partition=0, value=value).write(1, "in", value, key=b"customer")
    return run.write(2, "out", "a", key=b"customer")


RUNS = {
    "sink in any order": (sink("c", "a", "b"), HELD),
    "sink without a row": (sink("a", "c"), "violated: *lost 1 message: the output of `cat rows` lacks 'b'*"),
    "sink that dropped a row after the wait": (
        sink("a", "c").step(5, "consumer-catch-up").stop(5),
        "violated: *lost 1 message*lacks 'b'*",
    ),
    "sink with a foreign row": (sink("a", "b", "c", "x"), "violated: nothing-unexpected*"),
    "sink in another form": (sink("1|a", "2|b", "3|c"), "unknown: no message in the output of `cat rows` matches*"),
    "sink that fails": (sink(doubt="exited with status 1"), "unknown: *exited with status 1"),
    "filter": (filtered("big 1", "big 2"), HELD),
    "filter that drops too much": (filtered("big 2"), "violated: *lost 1 message*'big 1'*"),
    "filter that drops too little": (filtered("big 1", "not big", "big 2"), "violated: nothing-unexpected*"),
    "filter by number": (orders(f"{A}", f"{C}", where="[13]$"), HELD),
    "numbers in other text": (orders(f'{{"id":{A}}}', f"{B}.0", f"id-{C}"), HELD),
    "number in a key": (orders(f"{A} {C}").write(2, "out", "paid", key=b"%d" % B), HELD),
    "number in a header": (orders(f"{A} {C}").write(2, "out", "paid", headers=(("id", b"%d" % B),)), HELD),
    "a batch": (orders(f"[{A},{B},{C}]", no_duplicates=True), HELD),
    "a batch without one": (orders(f"[{A},{C}]"), B_IS_LOST),
    "two batches with one": (orders(f"[{A},{B}]", f"[{B},{C}]", no_duplicates=True), "violated: no-duplicates*"),
    "a number twice in a message": (orders(f"{A} {A}", f"{B} {C}", no_duplicates=True), HELD),
    "part of a longer number": (orders(f"{A}", f"1{B} {B}0", f"{C}"), B_IS_LOST),
    "Avro with a byte that looks like a digit": (orders(f"\x00\x12{A}0", f"\x122{B}", f"\x12{C}"), HELD),
    "escaped quotes": (orders(f"\\u0022{A}\\u0022", f"%22{B}%22", f"{C}"), HELD),
    "a misspelt group": (
        ConsumerRun(consumes=["in"], group="h").join(1).fetch(1).input(1, "a").commit(2, 1),
        "unknown: *its `group` is 'h', but 'in' was read by g;*",
    ),
    "a misspelt output": (produced_to("outs"), "unknown: nothing arrived in 'out', but a client wrote to 'outs'*"),
    "no output anywhere": (produced_to("in"), "violated: *lost 3 messages*no output appeared at all*"),
    "a loss beside an unchecked topic": (produced_to("audit", f"{A}", f"{C}"), B_IS_LOST),
    "the nanoseconds of a timestamp": (orders(f"{A} 12:00:00.{B}Z", f"{C}"), B_IS_LOST),
    "an output without a number": (orders("heartbeat 999999999", f"{A} {B} {C}"), HELD),
    "no output with a number": (orders("paid"), "unknown: *put {n} in a field*"),
    "an identity comes first": (orders(f"{A} {B} {C}", identity="value"), "unknown: *set the entry's `identity`"),
    "two commands with one entry": (orders(f"[{A},{B},{C}]").command("twin", expect=[RELAY]), HELD),
    "a filter that matches nothing": (orders(where="piad"), "unknown: no record of 'in' matches `where` ('piad')*"),
    "encoded dead letters": (
        orders(f"{A} {C}", alternatives=["dead"]).write(2, "dead", "b3JkZXI="),
        "unknown: none of the 1 message in 'dead' has the number of an input*",
    ),
    "readable dead letters": (
        orders(f"{C}", alternatives=["dead"]).write(2, "dead", "b3JkZXI=", f"{A}"),
        "violated: *",
    ),
    "one key for all inputs": (with_one_key(), "unknown: different records of 'in' have the identity b'customer'*"),
    "a loop of crashes": (
        orders(f"{A}").exit(5, "respawned", status=1, log="logs/own-0.log"),
        "violated: *stalled*it exited 1 time, and logs/own-0.log may say why",
    ),
    "pipeline": (pipeline(f"1|{A}", f"2|{B}", f"3|{C}"), HELD),
    "pipeline that loses part of a batch": (pipeline(f"1|{A}", f"2|{C}"), f"violated: *next*lost 1 message*'{B}'*"),
}


@table("run,pattern", RUNS)
def test_verdict(run, pattern):
    assert_lines([run.result()], [pattern])


@pytest.mark.parametrize(("numbers", "pattern"), [([A, B], HELD), ([A], f"violated: *stalled*'{B}'*")])
def test_numbers_and_where_read_the_whole_of_a_long_value(numbers, pattern):
    keys = RELAY | {"where": "wanted$"}
    run = ConsumerRun(expect=[keys]).fetch(1).numbered(1, A, B, C)
    run.logs.pop("in")
    run.input(1, f"{PADDING} {A} wanted", f"{PADDING} {B} wanted", f"{PADDING} {C}")
    run.output(2, f"{PADDING} {numbers}")
    for logs in run.logs.values():
        logs[0].records = [shorten_record([Expectation(**keys, by_number=True)], one) for one in logs[0].records]
    assert_lines([run.result()], [pattern])
