"""The state of a partition's idempotent producers, derived from the batches in its log (KIP-98, KIP-360).

Sources (3.9): ProducerStateEntry (findDuplicateBatch), ProducerAppendInfo (checkProducerEpoch, checkSequence).
"""

from collections import deque
from collections.abc import Iterable

from pytest_kcontroller.broker.log.errors import LogError
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import BatchHeader

RETAINED_BATCHES = 5
SEQUENCES = 2**31
"""Sequence numbers wrap to 0 here."""


class ProducerStates:
    def __init__(self, batches: Iterable[BatchHeader] = ()) -> None:
        self._latest: dict[int, deque[BatchHeader]] = {}
        """Producer id -> its last batches in its latest epoch, oldest first."""
        for batch in batches:
            self.add(batch)

    def add(self, batch: BatchHeader) -> None:
        """Notes a batch that is in the log."""
        if batch.producer_id < 0:
            return
        latest = self._latest.get(batch.producer_id)
        if latest is None or latest[-1].producer_epoch != batch.producer_epoch:
            latest = self._latest[batch.producer_id] = deque(maxlen=RETAINED_BATCHES)
        latest.append(batch)

    def check(self, batch: BatchHeader) -> BatchHeader | None:
        """Returns the original if `batch` is a retry, and None if it may be appended. Otherwise raises LogError.

        An unknown producer may start at any sequence number, because its earlier batches may have been truncated.
        """
        if (latest := self._latest.get(batch.producer_id)) is None:
            return None
        last = latest[-1]
        if batch.producer_epoch < last.producer_epoch:
            raise LogError(
                ErrorCode.INVALID_PRODUCER_EPOCH,
                f"producer {batch.producer_id} sent epoch {batch.producer_epoch} after epoch {last.producer_epoch}",
            )
        expected = 0
        if batch.producer_epoch == last.producer_epoch:
            for earlier in latest:
                if (earlier.base_sequence, earlier.last_offset_delta) == (batch.base_sequence, batch.last_offset_delta):
                    return earlier
            expected = (last.base_sequence + last.last_offset_delta + 1) % SEQUENCES
        if batch.base_sequence != expected:
            raise LogError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"producer {batch.producer_id} sent sequence number {batch.base_sequence} instead of {expected}",
            )
        return None
