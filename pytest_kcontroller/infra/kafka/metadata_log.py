"""Follows the metadata log of a single KRaft controller. With one voter, a batch that is written is committed."""

from collections import Counter
from pathlib import Path
from typing import NamedTuple

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.kafka.metadata_records import Fields, decode
from pytest_kcontroller.wire.records import InvalidBatchError, decode_records, split_batches

DIRECTORY = "kraft"
"""The controller's `metadata.log.dir` in a run's directory."""
SEGMENTS = "__cluster_metadata-0/*.log"
CONTROLLER_ID = 9999


class Batch(NamedTuple):
    """The records that one atomic change has about brokers, topics and configs. Each also has its `offset`."""

    time_ms: int
    records: list[Fields]


class MetadataLog:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._positions = Counter[Path]()

    def poll(self) -> list[Batch]:
        """Returns the batches since the last poll. Raises EnvironmentFailure if the log is damaged."""
        batches = []
        for segment in sorted(self._directory.glob(SEGMENTS)):
            with segment.open("rb") as file:
                file.seek(self._positions[segment])
                data = file.read()
            try:
                for header, batch in split_batches(data):
                    batches.append(_decode_batch(batch))
                    self._positions[segment] += header.size
            except InvalidBatchError as error:
                raise EnvironmentFailure(f"the metadata log is damaged: {error}", where=str(segment)) from None
        return [batch for batch in batches if batch.records]


def _decode_batch(batch: bytes) -> Batch:
    records = decode_records(batch)
    decoded = [(record.offset, decode(record.value or b"")) for record in records]
    time_ms = records[-1].timestamp_ms if records else 0
    return Batch(time_ms, [{"offset": offset, **fields} for offset, fields in decoded if fields is not None])
