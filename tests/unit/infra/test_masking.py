"""Masks cover every spelling, keep evidence comparable, and are in place before anything reaches a run's directory."""

import json
import struct
import zlib
from urllib.parse import quote, quote_plus

import pytest

from kcontroller_chaos.analysis.clients.records.values import shorten
from kcontroller_chaos.history.txnlog import TxnLogReader
from pytest_kcontroller.infra.supervision.masked_logs import capture, capture_anew, close_logs, open_logs, update_logs
from pytest_kcontroller.infra.zookeeper.masked_log import mask_transactions
from pytest_kcontroller.masking import (
    add_public_text,
    add_secret,
    mask,
    mask_evidence,
    mask_znode_data,
    masked_tail,
    raw_log,
)

SECRET = "made up/&\"'\\é😀-4711"


@pytest.fixture(autouse=True)
def logs(tmp_path):
    open_logs(tmp_path)
    add_secret(SECRET)
    yield tmp_path
    close_logs(tmp_path)


@pytest.mark.parametrize(
    "spelling",
    [
        SECRET,
        quote(SECRET),
        quote(SECRET).lower(),
        quote_plus(SECRET),
        "".join(f"%{byte:02X}" for byte in SECRET.encode()),
        json.dumps(SECRET)[1:-1].replace("&", "\\u0026").replace("/", "\\/"),
        json.dumps(SECRET, ensure_ascii=False)[1:-1],
        json.dumps(json.dumps(SECRET)[1:-1])[1:-1],
        repr(SECRET)[1:-1],
        ascii(SECRET)[1:-1],
        repr(SECRET.encode())[2:-1],
    ],
)
def test_each_spelling_is_masked(spelling):
    assert mask(f"<{spelling}>") == f"<{'*' * len(spelling.encode())}>"


def test_evidence_stays_distinct_and_valid_and_keeps_guessed_secrets():
    for secret in ("made-up-1", "made-up-2", "47114711"):
        add_secret(secret)
    add_secret("token_id", is_guessed=True)

    first, second, again, record = mask_evidence(["made-up-1", "made-up-2", "made-up-1", '{"token_id": 47114711}'])

    assert "made" not in first + second
    assert first == again != second
    assert json.loads(record)["token_id"] != 47114711


def test_evidence_keeps_what_a_check_looks_for():
    add_secret("password")
    add_public_text('messages = ["password-reset"]')
    add_secret("fencing_token", is_guessed=True)

    assert mask_evidence("password-reset") == "password-reset"
    assert mask_znode_data(b'{"fencing_token": "fencing_token"}') == b'{"fencing_token": "************0"}'
    assert mask("password") == "********"


def test_a_log_gets_only_finished_lines_until_the_run_closes(logs):
    log = logs / "app.log"
    stars = "*" * len(SECRET.encode())
    capture(log)
    raw = raw_log(log)

    with raw.open("ab", buffering=0) as program:
        program.write(f"a {SECRET}\nb {SECRET[:9]}".encode())
        update_logs(logs)
        assert log.read_text() == f"a {stars}\n"
        program.write(SECRET[9:].encode())
    assert masked_tail(log, 5) == "*****"
    close_logs(logs)

    assert log.read_text() == f"a {stars}\nb {stars}"
    assert not raw.parent.exists()


def test_a_log_that_is_captured_anew_has_only_the_new_output(logs):
    log = logs / "ready.log"
    for output in ("the first attempt\n", "second\n"):
        capture_anew(log)
        raw_log(log).write_text(output)
        update_logs(logs)

    assert log.read_text() == "second\n"


def sized(data):
    return struct.pack(">i", len(data)) + data


def set_data(path, data):
    return sized(path) + sized(data) + struct.pack(">i", 3)


def framed(kind, record):
    body = struct.pack(">qiqqi", 1, 1, 1, 1, kind) + record
    return struct.pack(">q", zlib.adler32(body)) + sized(body) + b"B"


def test_a_masked_transaction_log_differs_only_in_the_data_of_a_users_znodes(tmp_path):
    add_secret("controller")
    write = set_data(b"/app/controller", b"user:controller")
    multi = struct.pack(">i", 2) + 2 * (struct.pack(">i", 5) + sized(write))
    kafka = set_data(b"/brokers/topics/a/partitions/0/state", b'{"controller_epoch":1}')
    log = framed(5, write) + framed(14, multi) + framed(5, kafka)
    unfinished = framed(5, write)[:-7]

    masked = mask_transactions(log + unfinished)
    (tmp_path / "log.1").write_bytes(b"ZKLG" + bytes(12) + masked)
    *own, state = [op for txn in TxnLogReader(tmp_path).poll() for op in txn.ops]

    assert len(masked) == len(log)
    assert [(op.path, op.data, op.version) for op in own] == 3 * [("/app/controller", b"user:*********0", 3)]
    assert state.data == b'{"controller_epoch":1}'


def test_the_beginning_of_a_long_value_has_no_part_of_a_secret():
    assert b"made" not in shorten(f"{'x' * 90}{SECRET}{'x' * 2000}".encode())
