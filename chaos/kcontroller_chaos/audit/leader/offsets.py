"""The rules for ListOffsets (KIP-207, KIP-734) and OffsetForLeaderEpoch (KIP-101, KIP-279)."""

from collections import Counter

from kcontroller_chaos.audit.auditor import Skip
from kcontroller_chaos.audit.exchanges import Exchange
from kcontroller_chaos.audit.leader.partition import Broker, Led
from kcontroller_chaos.audit.leader.report import RESPONSES, stale_config
from kcontroller_chaos.audit.leader.responses import CONSUMER_ID, DEBUGGING_ID, Rules
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ListOffsetsPartitionResponse

_LATEST = -1
_EARLIEST = -2
_MAX_TIMESTAMP = -3
_FIRST_VERSION_WITH_EPOCH = 4
_FIRST_VERSION_WITH_NOT_AVAILABLE = 5
_FIRST_VERSION_WITH_MAX_TIMESTAMP = 7
_MAX_SEARCHED_BATCHES = 2000
_NOT_SEARCHED = Skip("timestamp lookup", f"the log has compressed batches, or more than {_MAX_SEARCHED_BATCHES:,}")


class ListOffsetsRules(Rules):
    def answered(self, exchange: Exchange, broker: Broker) -> None:
        request = exchange.request
        counts = Counter(
            (topic.name, partition.partition_index) for topic in request.topics for partition in topic.partitions
        )
        lowest = _MAX_TIMESTAMP if exchange.version >= _FIRST_VERSION_WITH_MAX_TIMESTAMP else _EARLIEST
        all_results = [result for topic in exchange.response.topics for result in topic.partitions]
        at = -1
        for topic, results in zip(request.topics, exchange.response.topics, strict=True):
            for entry, result in zip(topic.partitions, results.partitions, strict=True):
                at += 1
                tp = TopicPartition(topic.name, entry.partition_index)
                if counts[topic.name, tp.partition] > 1:
                    self.is_served(exchange, broker, tp, result.error_code, (ErrorCode.INVALID_REQUEST,))
                elif entry.timestamp < lowest:
                    self.is_served(exchange, broker, tp, result.error_code, (ErrorCode.UNSUPPORTED_VERSION,))
                elif self.is_known(broker, tp, all_results, at) and (
                    problem := self._check(exchange, broker, tp, entry.current_leader_epoch, entry.timestamp, result)
                ):
                    found = f"offset {result.offset} in leader epoch {result.leader_epoch}"
                    seen = f"{self.describe(exchange, broker, tp)} at timestamp {entry.timestamp} returned {found}"
                    led = broker.led.get(tp) if entry.timestamp not in (_LATEST, _EARLIEST) else None
                    excuses = {} if led is None else stale_config(broker, tp.topic, led.reported_us, or_missing=True)
                    self.report.add(RESPONSES, "list-offsets-result", f"{seen}, but {problem}", broker, tp, **excuses)

    def _check(
        self,
        exchange: Exchange,
        broker: Broker,
        tp: TopicPartition,
        epoch: int,
        timestamp: int,
        result: ListOffsetsPartitionResponse,
    ) -> str:
        """Describes what is wrong with a successful result, if anything."""
        replica_id = exchange.request.replica_id
        code = result.error_code
        has_epoch = exchange.version >= _FIRST_VERSION_WITH_EPOCH
        if replica_id == DEBUGGING_ID:
            if self.roles.get(broker.id, tp) is None or timestamp != _LATEST:
                return ""
            log = self.brokers.log(broker, tp)
            end, last = (log.end_offset, log.batches[-1].leader_epoch) if log and log.batches else (0, -1)
            is_right = (result.offset, result.leader_epoch) == (end, last if has_epoch else -1)
            is_served = self.is_served(exchange, broker, tp, code, ())
            return "" if is_right or not is_served else f"the log ends at {end}, in epoch {last}"
        required = self.role_errors(broker, tp, epoch)
        led = broker.led.get(tp)
        if required or led is None:
            self.is_served(exchange, broker, tp, code, required)
            return ""
        is_consumer = replica_id == CONSUMER_ID
        led.raise_ceiling(self.now_us())
        led.raise_floor(self.now_us())
        if code != ErrorCode.NONE:
            is_new = exchange.version >= _FIRST_VERSION_WITH_NOT_AVAILABLE
            causes = [ErrorCode.UNSUPPORTED_COMPRESSION_TYPE]
            if is_consumer and timestamp != _EARLIEST and led.floor < led.epoch_start:
                causes.append(ErrorCode.OFFSET_NOT_AVAILABLE if is_new else ErrorCode.LEADER_NOT_AVAILABLE)
            excuses = stale_config(broker, tp.topic, led.reported_us, or_missing=True)
            self.check_error(exchange, broker, tp, code, causes, **excuses)
            return ""
        self.report.checked(RESPONSES)
        if timestamp == _EARLIEST:
            offset = 0
            epoch = led.batches[0].leader_epoch if led.batches else led.epoch
        elif timestamp == _LATEST:
            offset = result.offset if is_consumer else led.end
            epoch = led.epoch
            if is_consumer:
                self.check_high_watermark(led, offset, "ListOffsets")
            if offset < led.epoch_start:
                return f"the epoch began at offset {led.epoch_start}, which an earlier leader may have reported"
        elif len(led.batches) > _MAX_SEARCHED_BATCHES or any(batch.compression != "none" for batch in led.batches):
            self.report.skip(_NOT_SEARCHED, tp)
            return ""
        else:
            return _wrong_search(led, timestamp, result, is_consumer=is_consumer, has_epoch=has_epoch)
        is_right = (result.offset, result.leader_epoch) == (offset, epoch if has_epoch else -1)
        return "" if is_right else f"the result is offset {offset} in leader epoch {epoch}"


def _wrong_search(
    led: Led, timestamp: int, result: ListOffsetsPartitionResponse, *, is_consumer: bool, has_epoch: bool
) -> str:
    batches = led.batches
    if timestamp == _MAX_TIMESTAMP:
        timestamp = max([0, *(batch.max_timestamp for batch in batches)])
    batch = next((batch for batch in batches if batch.max_timestamp >= timestamp), None)
    floor, ceiling = (led.floor, led.ceiling) if is_consumer else (led.end, led.end)
    if result.offset < 0:
        if batch is not None and batch.next_offset <= floor:
            return f"the batch at offset {batch.base_offset} has such a record"
        return "the high watermark has not reached the start of the epoch" if ceiling < led.epoch_start else ""
    if batch is None or batch.next_offset > ceiling:
        return "no readable record is that new"
    is_first = batch.has_log_append_time or batch.base_timestamp >= timestamp
    is_right = (
        batch.base_offset <= result.offset < (batch.base_offset + 1 if is_first else batch.next_offset)
        and timestamp <= result.timestamp <= batch.max_timestamp
        and result.leader_epoch == (batch.leader_epoch if has_epoch else -1)
    )
    return (
        "" if is_right else f"the first such record is in the batch at {batch.base_offset}, epoch {batch.leader_epoch}"
    )


class EpochEndRules(Rules):
    def answered(self, exchange: Exchange, broker: Broker) -> None:
        request = exchange.request
        replica_id = CONSUMER_ID if request.replica_id == broker.id else request.replica_id
        for topic, results in zip(request.topics, exchange.response.topics, strict=True):
            for entry, result in zip(topic.partitions, results.partitions, strict=True):
                tp = TopicPartition(topic.topic, entry.partition)
                if not self.brokers.is_known(broker, tp):
                    continue
                required = self.role_errors(broker, tp, entry.current_leader_epoch, replica_id)
                if not self.is_served(exchange, broker, tp, result.error_code, required):
                    continue
                epoch, end = broker.led[tp].end_of_epoch(entry.leader_epoch)
                if (result.leader_epoch, result.end_offset) != (epoch if exchange.version else -1, end):
                    seen = (
                        f"{self.describe(exchange, broker, tp)} and epoch {entry.leader_epoch} returned epoch "
                        f"{result.leader_epoch} with end offset {result.end_offset}, but in the log epoch {epoch} "
                        f"ends at {end}"
                    )
                    self.report.add(RESPONSES, "epoch-end-offset", seen, broker, tp)
