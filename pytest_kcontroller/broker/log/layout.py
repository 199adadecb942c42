"""The files of a partition, named as in Kafka.

This format is under the compatibility promise (docs/4-internals/protocols.md).
"""

from functools import lru_cache

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.text import int_or_none

FORMAT_VERSION = 0
METADATA = "partition.metadata"
SEGMENT = "00000000000000000000.log"


@lru_cache(maxsize=1024)
def partition_of(directory: str) -> TopicPartition | None:
    """Returns the partition that a directory is named after, if any."""
    topic, _, suffix = directory.rpartition("-")
    number = int_or_none(suffix)
    return TopicPartition(topic, number) if topic and number is not None and str(number) == suffix else None


def encode_metadata(topic_id: str | None) -> bytes:
    return f"version: {FORMAT_VERSION}\ntopic_id: {topic_id or ''}".encode()


def decode_metadata(data: bytes, where: str) -> str | None:
    """Returns the topic id, or None if the topic has none. Raises UsageError for another format."""
    lines = (line.partition(":") for line in data.decode("utf-8", "replace").splitlines())
    fields = {key: value.strip() for key, _, value in lines}
    if fields.get("version") != str(FORMAT_VERSION) or "topic_id" not in fields:
        raise UsageError(
            f"the log is damaged, or its format version is not {FORMAT_VERSION}",
            where=where,
            hint="start the node with the release that wrote the log, or delete the partition's directory",
        )
    return fields["topic_id"] or None
