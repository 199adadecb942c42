"""Which records a power failure at 50 s can destroy (docs/2-other-uses/kafka-records.md)."""

import pytest

from tests.tools.histories.events import S
from tests.tools.histories.record_losses import ack, damage
from tests.tools.named_rows import table

TIMED = {"flush.ms": "5000"}
COUNTED = {"flush.messages": "3"}

RECORDS = {
    "sent until the exit": (ack(51), {}, {}, True),
    "sent after the exit": (ack(51.1), {}, {}, False),
    "write-back is not due": (ack(19.95), {}, {}, True),
    "written back": (ack(19.9), {}, {}, False),
    "copied late": (ack(10), {}, {"joined_us": 40 * S}, True),
    "flush.ms is not due": (ack(44.95), TIMED, {}, True),
    "flush.ms has passed": (ack(44.9), TIMED, {}, False),
    "stopped before the send": (ack(40), TIMED, {"stopped": [(0, 38 * S)]}, False),
    "stopped until the send": (ack(40), TIMED, {"stopped": [(0, 39 * S)]}, True),
    "stopped when the flush is due": (ack(39.95), TIMED, {"stopped": [(45 * S, 46 * S)]}, True),
    "stopped after the flush": (ack(39.9), TIMED, {"stopped": [(45 * S, 46 * S)]}, False),
    "clean shutdown": (ack(39.9), {}, {"flushed_us": 40 * S}, False),
    "shutdown within the clocks' slack": (ack(39.95), {}, {"flushed_us": 40 * S}, True),
    "flush.messages=1": (ack(50), {"flush.messages": "1"}, {}, False),
    "flush.ms=0": (ack(50), {"flush.ms": "0"}, {}, False),
    "enough later records": (ack(40, offset=0), COUNTED, {"newest": ack(41, offset=2)}, False),
    "too few later records": (ack(40, offset=0), COUNTED, {"newest": ack(41, offset=1)}, True),
    "higher offset of an earlier record": (ack(40), COUNTED, {"newest": ack(30, offset=9)}, True),
    "unknown offset": (ack(40, offset=-1), COUNTED, {"newest": ack(41)}, True),
}


@table("seen,topic,fields,destroyed", RECORDS)
def test_power_failure_destroys_only_unflushed_records(seen, topic, fields, destroyed):
    assert damage("power_failure", topic, **fields).can_have_destroyed(seen) is destroyed


@pytest.mark.parametrize(
    ("topic", "harmless"),
    [({"flush.messages": "1"}, True), ({"flush.ms": "0"}, True), (TIMED, False), (COUNTED, False)],
)
def test_flushing_every_append_protects_from_a_power_failure_but_not_a_wipe(topic, harmless):
    assert damage("power_failure", topic).is_harmless is harmless
    wipe = damage("disk_wipe", topic)
    assert not wipe.is_harmless
    assert wipe.can_have_destroyed(ack())
