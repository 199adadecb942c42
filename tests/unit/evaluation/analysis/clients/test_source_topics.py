"""What the log of an `expect` entry's `source` proves about the output, and what it leaves unknown."""

import pytest

from kcontroller_chaos.analysis.clients.applications.arrivals import Arrivals
from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, identify
from kcontroller_chaos.analysis.clients.applications.tracked import (
    FINAL_VALUES,
    IN_ORDER,
    NOTHING_LOST,
    NOTHING_UNEXPECTED,
)
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.record_expectations import lifetime, stored_logs
from tests.tools.histories.record_runs import Run
from tests.tools.histories.record_topics import COMPACT, assert_lines, lines_of, logs, rule

REMOVED = "unknown: *retention or compaction may have removed messages of t-0"
NO_PROGRESS = "unknown: *showed no progress*"
UNORDERED = "unknown: *from several partitions of 't'*"
B_IS_LOST = "violated: b'b' was expected in 'out'*"
B_IS_MISSING = "violated: *'out' lacks 'b'*"
B_IS_EXTRA = "violated: the log has b'b' at out-0 offset 1*"
SWAPPED = "violated: b'a' was expected before b'b'*"


def step(f, name, **fields):
    return {"id": 99, "workload": "own", "process": 0, "type": "ok", "f": f, "t_us": 1, "topic": name, **fields}


def consumed(value, **fields):
    return step("client-consume", "out", value=value, **fields)


def relay(inputs, outputs, *steps, due=None, config=None, consumes=(), **keys):
    """A run whose application copies `t` to `out`. The offsets of `t` from `due` on were written after it had stopped."""
    run = Run(topic=config)
    entry = {"topic": "out", "source": "t", **keys}
    if not entry["source"]:
        del entry["source"]
    run.events += lifetime(entry, consumes)
    run.steps = list(steps)
    for name, log in (("t", inputs), ("out", outputs)):
        read = logs(log) if isinstance(log, str) else log
        run.steps.append(step("topic-read", name, logs=stored_logs(read, due if name == "t" else None)))
    return run


def found(run, check):
    return lines_of(Arrivals(run.history()).findings, check)


@pytest.mark.parametrize(
    ("run", "patterns"),
    [
        rule("compacted source with a gap", relay("a _ b", "a b", config=COMPACT), REMOVED),
        rule("compacted source without a gap", relay("a | b", "a b", config=COMPACT)),
        rule("gap without compaction", relay("a _ b", "a b")),
        rule("compaction excuses no loss", relay("a _ b", "a", config=COMPACT), REMOVED, B_IS_MISSING),
        rule("unread output", relay("a", {}), "unknown: the topic 'out' was not read*"),
        rule("empty source", relay("", ""), "unknown: *'t' got no message*"),
        rule("nothing printed", relay("a", "", source=""), "unknown: *because the client printed no `expect` step"),
        rule("empty list", relay("", "", source="", messages=[])),
        rule("listed number", relay("", "17", source="", messages=[17, "b"]), B_IS_LOST),
        rule("last due message", relay("a b", "a", due=2), B_IS_MISSING),
        rule("first late message", relay("a b", "a", due=1)),
        rule("late repeat of a due message", relay("a b b", "a", due=2), B_IS_MISSING),
        rule("other partition", relay("a / b", "a"), B_IS_MISSING),
        rule(
            "aborted output",
            relay("a b c", "a !b c"),
            "violated: *lacks 'b'*; the transaction with that output was aborted",
        ),
        rule("a consumer has its own invariant", relay("a b", "a b", consumed("a"), consumes=["out"])),
        rule("consumer of another topic", relay("a", "a", consumes=["t"])),
        rule("consumed tombstone", relay("k=-", "k=-", consumed(None), consumes=["out"], identity="key")),
        rule(
            "equal values with a consumer",
            relay("j=a k=a", "j=a k=a", consumed("a"), consumes=["out"], identity="key"),
            "unknown: *cannot tell apart the equal values in 'out'",
        ),
        rule("equal values without a consumer", relay("j=a k=a", "j=a k=a", identity="key")),
        rule("equal values of one message", relay("a", "a a", consumed("a"), consumes=["out"])),
        rule("source with its own identity", relay("a=x b=y", "a", source_identity="key"), B_IS_MISSING),
    ],
)
def test_lost_messages(run, patterns):
    assert_lines(found(run, NOTHING_LOST), patterns)


@pytest.mark.parametrize(
    ("run", "patterns"),
    [
        rule("compacted source", relay("_ a", "a b", config=COMPACT), REMOVED),
        rule(
            "lost input",
            relay("a", "a b", step("produce", "t", value="b")),
            "unknown: *'t' has lost acknowledged records",
        ),
        rule("kept input", relay("a", "a b", step("produce", "t", value="a")), B_IS_EXTRA),
        rule("failed send", relay("a", "a b", step("produce", "t", value="b", type="fail")), B_IS_EXTRA),
        rule("sent tombstone", relay("a -", "a b", step("client-produce", "t", value=None)), B_IS_EXTRA),
        rule("other operation", relay("a", "a b", step("lookup", "t", value="b")), B_IS_EXTRA),
        rule("empty source", relay("", "a b")),
        rule("empty list", relay("", "| b", source="", messages=[]), B_IS_EXTRA),
    ],
)
def test_unexpected_messages(run, patterns):
    assert_lines(found(run, NOTHING_UNEXPECTED), patterns)


@pytest.mark.parametrize(
    ("run", "patterns"),
    [
        rule("first copies decide", relay("b a b", "k=b k=a", in_order=True)),
        rule("first copy may have expired", relay(logs("_ a b", start=1), "k=b k=a", in_order=True), REMOVED),
        rule("first copy may be compacted", relay("_ a b", "k=b k=a", config=COMPACT, in_order=True), REMOVED),
        rule("nothing was compacted", relay("a b", "k=b k=a", config=COMPACT, in_order=True), SWAPPED),
        rule("unread end changes no order", relay(logs("a b", doubt="cut"), "k=b k=a", in_order=True), SWAPPED),
        rule("other key from another partition", relay("a b / c", "k=b k=a j=c", in_order=True), SWAPPED),
        rule("no key, from two partitions", relay("a b c / d", "k=b k=a c d", in_order=True), SWAPPED),
        rule("ordered without keys", relay("a / b", "b a", in_order=True, order_without_keys=True), UNORDERED),
    ],
)
def test_order(run, patterns):
    assert_lines(found(run, IN_ORDER), patterns)


@pytest.mark.parametrize(
    ("run", "patterns"),
    [
        rule("compacted source", relay("_ a", "k=a k=b", config=COMPACT, final_values=True), REMOVED),
        rule("late message", relay("a b", "k=a", due=1, final_values=True)),
        rule("two partitions", relay("a / b", "k=b k=a", final_values=True), UNORDERED),
    ],
)
def test_final_values(run, patterns):
    assert_lines(found(run, FINAL_VALUES), patterns)


@pytest.mark.parametrize(
    ("inputs", "outputs", "keys", "endings"),
    [
        pytest.param("j=a j=b", "k=a k=b", {}, {}, id="newest message"),
        pytest.param("j=a j=-", "k=a", {}, {b"k": None}, id="tombstone under the output's key"),
        pytest.param("j=a j=-", "a", {}, {}, id="output without a key"),
        pytest.param("j=a i=-", "k=a", {}, {}, id="tombstone of another key"),
        pytest.param("x#1 y#2 z#1", "k=a#1 k=b#2", {"identity": "header:id"}, {b"k": b"1"}, id="repeat"),
        pytest.param(
            "a=x b=y a=z", "k=a k=b", {"source_identity": "key"}, {b"k": b"a"}, id="repeat by source_identity"
        ),
    ],
)
def test_a_key_may_end_on_a_tombstone_or_repeat_of_the_source(inputs, outputs, keys, endings):
    entry = Expectation(topic="out", source="t", final_values=True, **keys)
    assert entry.as_topic({"t": logs(inputs), "out": logs(outputs)}, (), {}).final == endings


@pytest.mark.parametrize(
    ("run", "counts"),
    [
        pytest.param(relay("a b a", "a b c"), (2, 2, 0), id="nothing lost"),
        pytest.param(relay("a b c", "c"), (3, 3, 2), id="two lost"),
        pytest.param(relay("a b c", "a"), (3, 3, 0), id="a stall loses none"),
        pytest.param(relay("a b", "a", due=1), (1, 1, 0), id="late"),
        pytest.param(relay("a b", ""), (0, 0, None), id="unknown"),
        pytest.param(relay(logs("a b", doubt="cut"), "b"), (2, 2, 1), id="lost and unknown"),
        pytest.param(relay("", "", source="", messages=[]), (0, 1, 0), id="an empty topic is one check"),
    ],
)
def test_counts(run, counts):
    arrivals = Arrivals(run.history())
    assert (arrivals.expected, arrivals.checks, arrivals.lost) == counts


@pytest.mark.parametrize(
    ("identity", "word", "expected"),
    [
        ("value", "k=a#1", b"a"),
        ("key", "k=a#1", b"k"),
        ("header:id", "k=a#1", b"1"),
        ("json:order.id", '{"order":{"id":17}}', b"17"),
        ("json:id", '{"id":{"b":1,"a":2}}', b'{"a": 2, "b": 1}'),
        ("json:id", "k=-", None),
    ],
)
def test_identities(identity, word, expected):
    assert identify(identity, logs(word)[0].records[0]) == expected


@pytest.mark.parametrize("word", ["text", "[]", "{}", '{"id":null}'])
def test_only_a_tombstone_may_lack_the_identity(word):
    with pytest.raises(UsageError, match="t-0 offset 0 has no identity 'json:id'"):
        identify("json:id", logs(word)[0].records[0])


def test_an_unread_output_is_not_blamed_on_a_dropped_tombstone():
    run = relay("k=a k=-", logs("k=a", doubt="cut"), final_values=True)
    assert found(run, FINAL_VALUES)[0] == "unknown: cut"


def test_final_values_need_keys_only_if_requested():
    assert found(relay("a", "a"), FINAL_VALUES) == []


def rejected(run, *, needs_kafka=True, why="no groups"):
    run.events.append(engine("node.refused-request", t_us=1, why=why, needs_kafka=needs_kafka))
    return run


@pytest.mark.parametrize(
    ("run", "patterns"),
    [
        rule(
            "no output",
            rejected(relay("b", "")),
            "unknown: *processed nothing, and no groups, or use --backend kafka",
        ),
        rule("no listed output", rejected(relay("", "", source="", messages=["b"])), "unknown: *and no groups*"),
        rule("no rejection", relay("", "", source="", messages=["b"]), B_IS_LOST),
        rule("Kafka would reject it too", rejected(relay("b", ""), needs_kafka=False), NO_PROGRESS),
        rule("some output", rejected(relay("a b", "a")), B_IS_MISSING),
        rule("all output", rejected(relay("a b", "a b"))),
        rule("no output is expected", rejected(relay("", "", source="", messages=[]))),
    ],
)
def test_a_missing_feature_explains_only_an_application_that_delivered_nothing(run, patterns):
    assert_lines(found(run, NOTHING_LOST), patterns)


def test_a_rejected_group_does_not_explain_a_writer_that_has_consumed():
    groups = "built-in nodes do not support consumer groups: use --backend kafka"
    read = step("client-consume", "t", value="b")
    listed = {"source": "", "messages": ["b"]}
    assert_lines(found(rejected(relay("b", "", read, **listed), why=groups), NOTHING_LOST), [B_IS_LOST])

    by_another = rejected(relay("b", "", read | {"workload": "other"}, **listed), why=groups)
    assert_lines(found(by_another, NOTHING_LOST), [f"unknown: *{groups}"])

    both = rejected(rejected(relay("b", "", read, **listed), why=groups), why="no transactions")
    assert_lines(found(both, NOTHING_LOST), ["unknown: *no transactions*"])
