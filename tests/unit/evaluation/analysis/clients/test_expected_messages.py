"""A campaign's `expect`: its keys, and where a violation ends and `unknown` begins."""

import pytest

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.search.describe import _figure_items
from kcontroller_chaos.workloads.command.workload import Command
from pytest_kcontroller.cluster.records import ConsumedRecord
from tests.tools.histories.record_expectations import evaluate, stored_logs, violated_checks

RELAY = {"topic": "out", "source": "in"}


def step(f, topic, outcome="ok", **fields):
    return {"id": 99, "workload": "own", "process": 0, "type": outcome, "f": f, "t_us": 1, "topic": topic, **fields}


def read(topic, *partitions, key=b"k", due=None, **state):
    """Each byte of a partition is the value of a record, and "-" is a tombstone."""
    logs = {}
    for number, values in enumerate(partitions):
        fields = {"topic": topic, "partition": number, "key": key, "leader_epoch": 0, "timestamp_ms": 0}
        data = [None if value == ord("-") else bytes([value]) for value in values]
        records = [ConsumedRecord(offset=at, value=value, **fields) for at, value in enumerate(data)]
        logs[number] = Log(end=len(values), records=records, **state)
    return step("topic-read", topic, logs=stored_logs(logs, due))


@pytest.mark.parametrize(
    ("keys", "source", "output", "violated"),
    [
        ({}, read("in", b"aab"), read("out", b"bab"), set()),
        ({}, read("in", b"\xfe\xff"), read("out", b"\xfe"), {"nothing-lost"}),
        ({}, read("in", b"ab", due=1), read("out", b"a"), set()),
        ({}, read("in", b"abc", due=2), read("out", b"bc"), {"nothing-lost"}),
        ({}, read("in", b"ab", doubt="cut"), read("out", b"a"), {"nothing-lost"}),
        ({}, read("in", b"a"), read("out", b"ab"), {"nothing-unexpected"}),
        ({"no_duplicates": True}, read("in", b"a"), read("out", b"aa"), {"no-duplicates"}),
        ({"in_order": True}, read("in", b"ab"), read("out", b"ba"), {"in-order"}),
        ({"in_order": True, "order_without_keys": True}, read("in", b"ab"), read("out", b"ba", key=None), {"in-order"}),
        ({"final_values": True}, read("in", b"ab"), read("out", b"abab"), set()),
        ({"final_values": True}, read("in", b"aba"), read("out", b"aba"), set()),
        ({"final_values": True}, read("in", b"ab"), read("out", b"aba"), {"final-values"}),
        ({"final_values": True}, read("in", b"a-bab"), read("out", b"aba"), {"final-values"}),
        ({"final_values": True}, read("in", b"ab-"), read("out", b"ab-"), set()),
    ],
)
def test_the_output_is_compared_with_its_source(keys, source, output, violated):
    assert violated_checks(evaluate(RELAY | keys, [source, output])) == violated


@pytest.mark.parametrize(
    ("keys", "steps", "reason"),
    [
        ({}, [read("in", b"a")], "'out' was not read"),
        ({}, [read("in", b""), read("out", b"")], "'in' got no message"),
        ({}, [read("in", b"a"), read("out", b"")], "nothing arrived in 'out'"),
        ({}, [read("in", b"a", doubt="no leader"), read("out", b"ab")], "no leader"),
        ({}, [read("in", b"ab"), read("out", b"a", doubt="no leader")], "no leader"),
        ({}, [read("in", b"ab", start=1), read("out", b"ab")], "retention"),
        ({}, [step("client-produce", "in", value="b"), read("in", b"a"), read("out", b"ab")], "lost acknowledged"),
        ({"identity": "json:id"}, [read("in", b"a"), read("out", b"a")], "in-0 offset 0 has no identity"),
        ({"in_order": True}, [read("in", b"a", b"b"), read("out", b"ba")], "several partitions"),
        ({"in_order": True}, [read("in", b"ab"), read("out", b"ba", key=None)], "order_without_keys"),
        ({"final_values": True}, [read("in", b"a"), read("out", b"a", key=None)], "remove `final_values`"),
        ({"final_values": True}, [read("in", b"aba"), read("out", b"ab")], "or a repeat"),
        ({"final_values": True}, [read("in", b"ab-"), read("out", b"ab")], "ends on a tombstone"),
    ],
)
def test_what_the_logs_do_not_show_is_unknown(keys, steps, reason):
    verdicts = evaluate(RELAY | keys, steps)
    assert verdicts["invariants"][0]["verdict"] == "unknown"
    assert reason in violated_checks(verdicts)


@pytest.mark.parametrize("option", ["final_values", "in_order"])
@pytest.mark.parametrize("doubt", ["", "no leader"])
def test_only_a_complete_log_shows_that_an_option_is_useless(option, doubt):
    steps = [read("in", b"a"), read("out", b"a", key=None, doubt=doubt)]
    reason = violated_checks(evaluate(RELAY | {option: True}, steps))
    assert doubt in reason
    assert (f"remove `{option}`" in reason) == (not doubt)


def emptied(topic):
    return step("topic-read", topic, logs=stored_logs({0: Log(start=1, end=1)}))


def aborted(topic, values):
    committed = read(topic, values)
    (log,) = committed["logs"]
    return committed | {"logs": [log | {"records": [], "aborted": log["records"]}]}


@pytest.mark.parametrize(
    ("keys", "source", "output", "dead", "result"),
    [
        ({}, b"abc", b"ac", read("dead", b"b"), set()),
        ({}, b"abc", b"a", read("dead", b"b"), {"nothing-lost"}),
        ({}, b"ab", b"a", aborted("dead", b"b"), {"nothing-lost"}),
        ({}, b"a", b"a", read("dead", b"x"), {"nothing-unexpected"}),
        ({}, b"ab", b"a", read("dead", b"", doubt="no leader"), "no leader"),
        ({}, b"ab", b"a", emptied("dead"), "retention"),
        ({}, b"ab", b"a", read("other", b""), "'dead' was not read"),
        ({"alternative_identity": "key"}, b"ak", b"a", read("dead", b"!"), set()),
        ({"no_duplicates": True}, b"ab", b"ab", read("dead", b"b"), {"no-duplicates"}),
        ({"no_duplicates": True}, b"ab", b"ab", aborted("dead", b"b"), set()),
        ({"in_order": True}, b"abc", b"bc", read("dead", b"a"), set()),
        ({"in_order": True}, b"abc", b"a", read("dead", b"cb"), {"in-order"}),
        ({"final_values": True}, b"abc", b"ab", read("dead", b"c"), set()),
        ({"final_values": True}, b"ab-", b"a-", read("dead", b"b"), set()),
        ({"final_values": True}, b"abc", b"aba", read("dead", b"c"), {"final-values"}),
    ],
)
def test_a_message_may_reach_an_alternative(keys, source, output, dead, result):
    steps = [read("in", source), read("out", output), dead]
    found = violated_checks(evaluate(RELAY | {"alternatives": ["dead"]} | keys, steps))
    assert result in found if isinstance(result, str) else result == found


def test_a_note_names_the_message_that_a_check_left_out():
    steps = [read("in", b"ab"), read("out", b"a"), read("dead", b"b")]
    verdicts = evaluate(RELAY | {"alternatives": ["dead"], "final_values": True}, steps)
    assert "`final_values` left out b'b': in 'dead', not in 'out'" in verdicts["notes"]


@pytest.mark.parametrize(
    ("keys", "key"),
    [
        ({"expect": (RELAY | {"alternatives": ["typo"]},)}, "expect"),
        ({"expect": (RELAY | {"alternatives": [["dead"]]},)}, "expect"),
        ({"expect": (RELAY | {"alternatives": ["in"]},)}, "expect"),
        ({"expect": (RELAY | {"alternatives": ["out"]},)}, "expect"),
        ({"expect": (RELAY | {"alternative_identity": "key"},)}, "expect"),
        ({"ready": "port"}, "ready"),
        ({"ready": "log:"}, "ready"),
        ({"ready": "http://127.0.0.1:{port}/"}, "ready"),
        ({"ready": "command:./no-such-probe"}, "ready"),
    ],
)
def test_invalid_alternatives_and_readiness_checks_are_rejected(keys, key):
    command = Command(command="true", **keys)
    problem = command.check({"in": 1, "out": 1, "dead": 1}) or command.check_with(None)
    assert problem[0] == key


@pytest.mark.parametrize(
    ("output", "dead", "copies"),
    [
        (read("out", b"ab"), b"", 0),
        (read("out", b"abaa"), b"", 2),
        (read("out", b"ab"), b"b", 1),
        (read("out", b"ab", doubt="no leader"), b"", None),
    ],
)
def test_copies_of_expected_messages_are_counted(output, dead, copies):
    verdicts = evaluate(RELAY | {"alternatives": ["dead"]}, [read("in", b"ab"), output, read("dead", dead)])
    assert verdicts["figures"]["records_duplicated"] == copies
    assert (f"{copies} duplicated in the log" in _figure_items(verdicts)) == bool(copies)


def test_the_summary_counts_the_expected_messages():
    printed = [step("client-expect", "out", value=value) for value in "ab"]
    summary = list(_figure_items(evaluate({"topic": "out"}, [*printed, read("out", b"a")])))
    assert summary[:2] == ["1 records acknowledged", "2 messages expected, 1 lost"]


@pytest.mark.parametrize(
    ("outcomes", "error", "is_counted"),
    [
        (["fail"], "", True),
        (["info", "info"], "", True),
        (["info", "ok"], "", False),
        (["ok", "fail"], "", False),
        (["info"], "WORKLOAD_STOPPED", False),
    ],
)
def test_the_summary_counts_abandoned_sends(outcomes, error, is_counted):
    steps = [step("client-produce", "t", outcome, value="b", error=error) for outcome in outcomes]
    assert ("1 failed send never repeated" in _figure_items(evaluate(RELAY, steps))) == is_counted


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("out", "must be a table"),
        ({"topic": "other"}, "not one of [[topics]]"),
        (RELAY | {"sorce": "in"}, "no key `sorce`"),
        (RELAY | {"in_order": "yes"}, "wrong type"),
        (RELAY | {"identity": "header"}, "not an identity"),
        (RELAY | {"messages": []}, "both"),
        (RELAY | {"source": "out"}, "own topic"),
        ({"topic": "out", "messages": [[1]]}, "invalid identity"),
        ({"topic": "out", "messages": [1, "1"]}, "twice"),
    ],
)
def test_an_invalid_entry_is_rejected(entry, message):
    key, what, _ = Command(command="billing", expect=(entry,)).check({"in": 1, "out": 1})
    assert key == "expect"
    assert message in what


def test_each_violated_check_has_its_own_example_and_count():
    (entry,) = evaluate(RELAY, [read("in", b"abc"), read("out", b"ayz")])["invariants"]
    unexpected, _, lost = entry["seen"].partition("; the consumer ")
    assert unexpected.startswith("nothing-unexpected: ")
    assert "lacks 'b'" in lost
    assert "'y'" in unexpected
    assert unexpected.endswith("(1 further finding)")
    assert not lost.endswith("more)")
