"""Decompression: its size limit, and damaged data."""

import gzip
from contextlib import suppress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pytest_kcontroller.broker.log.validator import RecordRules, validate_records
from pytest_kcontroller.wire import compression
from pytest_kcontroller.wire.compression import CannotDecompressError, CorruptDataError, decompress
from pytest_kcontroller.wire.records import InvalidBatchError, decode_records, validate_produced
from tests.tools.batches import CODECS, batch, record, sized, xerial, zigzag

DATA = bytes(range(250)) * 40
COMPRESSED = [name for name in CODECS if name != "none"]


@pytest.mark.parametrize("name", COMPRESSED)
def test_size_limit(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(compression, "MAX_BYTES", len(DATA))
    codec, compress = name.replace("xerial", "snappy"), CODECS[name][1]
    assert decompress(codec, compress(DATA)) == DATA
    with pytest.raises(CannotDecompressError, match="more than 10000 bytes"):
        decompress(codec, compress(DATA + b"x"))


@pytest.mark.parametrize("name", COMPRESSED)
def test_incomplete_data(name: str) -> None:
    with pytest.raises(CorruptDataError):
        decompress(name.replace("xerial", "snappy"), CODECS[name][1](DATA)[:-20])


def test_concatenated_streams() -> None:
    assert decompress("gzip", gzip.compress(DATA) * 2) == decompress("snappy", xerial(DATA) * 2) == DATA * 2


@settings(max_examples=200, deadline=None, derandomize=True)
@given(st.sampled_from(list(CODECS)), st.integers(0, 25), st.binary(min_size=1, max_size=12))
def test_every_accepted_batch_can_be_decoded(codec: str, at: int, new: bytes) -> None:
    data = record(0, key=b"key", tail=zigzag(1) + sized(b"h") + sized(None)) + record(1, 300)
    damaged = batch([data[:at] + new, data[at + len(new) :]], codec=codec)
    accepted = None
    with suppress(InvalidBatchError):
        accepted = validate_records(damaged, validate_produced(damaged), RecordRules(), 0)
    assert accepted is None or [each.offset for each in decode_records(accepted)] == [0, 1]
