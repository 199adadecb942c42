"""/latest_producer_id_block: the last producer id block allocated to a broker (kafka.zk.ProducerIdBlockZNode, 3.9)."""

from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError, json_bytes, json_object

LATEST_PRODUCER_ID_BLOCK = "/latest_producer_id_block"
BLOCK = 1000
"""The number of ids in a block (ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE)."""
LAST_ID = 2**63 - 1


def encode_block(broker: int, start: int) -> bytes:
    """Encodes a block of producer ids. Kafka stores its bounds as strings."""
    return json_bytes({"version": 1, "broker": broker, "block_start": str(start), "block_end": str(start + BLOCK - 1)})


def next_start(data: bytes) -> int:
    """Returns the first id after the block in `data`, or 0 for an empty znode. Raises CorruptZnodeError."""
    if not data:
        return 0
    try:
        end = int(json_object(data, LATEST_PRODUCER_ID_BLOCK)["block_end"])
    except (KeyError, TypeError, ValueError) as error:
        raise CorruptZnodeError(LATEST_PRODUCER_ID_BLOCK, data, f"has no valid producer id block ({error!r})") from None
    if not -1 <= end <= LAST_ID - BLOCK:
        raise CorruptZnodeError(LATEST_PRODUCER_ID_BLOCK, data, "has a block_end that leaves no room for another block")
    return end + 1
