"""Records are bytes: a client that prints them exactly gets a verdict, and one that decodes them with loss gets none."""

import json
from dataclasses import replace

import pytest

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.records.values import as_text
from kcontroller_chaos.invariants import named
from pytest_kcontroller.cluster.records import ConsumedRecord
from tests.tools.histories.record_expectations import evaluate, stored_logs, violated_checks
from tests.tools.histories.record_runs import SURVIVE, Application, log

PROCESS = "consumers-process-records"
AVRO = [b"\0\2", b"\0\x80\1", b"\0\x82\1", b"\0\x84\1"]
DECODINGS = {
    "replace": lambda data: data.decode(errors="replace"),
    "ignore": lambda data: data.decode(errors="ignore"),
    "latin-1": lambda data: data.decode("latin-1"),
    "hex": bytes.hex,
    "repr": repr,
}
with_each_decoding = pytest.mark.parametrize("decode", DECODINGS.values(), ids=DECODINGS)


def run_of(sent=AVRO, *, stored=AVRO, processed=AVRO, producer=as_text, consumer=as_text):
    run = Application("t")
    for data in sent:
        run.send(producer(data))
    run.process("a", *map(consumer, processed))
    return run.end(*log("a", *map(as_text, stored)))


def test_exact_values_hold():
    run = run_of()
    assert {SURVIVE, PROCESS} <= run.having("held").keys()
    assert run.verdicts()["records"]["duplicates"] == 0


def test_a_skipped_value_is_shown_as_bytes():
    violated = run_of(processed=[*AVRO[:2], AVRO[3]]).having("violated")
    assert violated.keys() == {PROCESS}
    assert r"b'\x00\x82\x01' from t-0 offset 3" in violated[PROCESS]["seen"]
    assert violated[PROCESS]["witness"]["value_base64"] == "AIIB"
    json.dumps(violated, ensure_ascii=False).encode()


def test_a_lost_value_is_violated():
    assert SURVIVE in run_of(stored=AVRO[:3]).having("violated")


@with_each_decoding
@pytest.mark.parametrize(("who", "invariant"), [("producer", SURVIVE), ("consumer", PROCESS)])
def test_other_text_is_unknown(decode, who, invariant):
    run = run_of(**{who: decode})
    assert not run.having("violated")
    seen = run.having("unknown")[invariant]["seen"]
    assert seen.startswith(f"the {who} own printed other values")
    assert "`value_base64`" in seen


@pytest.mark.parametrize(("sent", "unprinted"), [([b"x", b"y"], b"z"), (AVRO, b"\xff")])
def test_an_unprinted_record_excuses_no_loss_of_values_that_are_as_hard_to_decode(sent, unprinted):
    stored = [*sent[:-1], unprinted]
    assert SURVIVE in run_of(sent, stored=stored, processed=stored).having("violated")


def test_an_earlier_run_keeps_its_verdict():
    history = replace(run_of(producer=DECODINGS["latin-1"]).history(), schema=20)
    assert named(SURVIVE).check(history).verdict == "violated"


def step(f, **fields):
    return {"id": 99, "workload": "own", "process": 0, "type": "ok", "f": f, "t_us": 1, "topic": "out", **fields}


def topic_read(values):
    fields = {"topic": "out", "partition": 0, "key": None, "leader_epoch": 0, "timestamp_ms": 0}
    records = [ConsumedRecord(offset=offset, value=value, **fields) for offset, value in enumerate(values)]
    return step("topic-read", logs=stored_logs({0: Log(end=len(values), records=records)}))


def expecting(stored, *, declared=as_text, values=AVRO):
    steps = [step("client-expect", value=declared(data)) for data in values]
    steps += [step("client-consume", value=as_text(data)) for data in stored]
    return violated_checks(evaluate({"topic": "out"}, [*steps, topic_read(stored)], consumes=["out"]))


def test_expected_messages_can_be_bytes():
    assert expecting(AVRO) == set()
    assert expecting(AVRO[:3]) == {"nothing-lost"}


@with_each_decoding
def test_expected_messages_in_other_text_are_unknown(decode):
    assert "`value_base64`" in expecting(AVRO, declared=decode)


def test_unexpected_plain_text_stays_a_violation():
    assert expecting([b"y"], values=[b"x"]) == {"nothing-lost", "nothing-unexpected"}
