"""`Consumer`: reads one partition from its leader, and detects that the log was truncated below its position."""

from pytest_kcontroller.cluster.records.client import NO_EPOCH, Client
from pytest_kcontroller.cluster.records.errors import ClientError, retrying
from pytest_kcontroller.cluster.records.fetching import EARLIEST, LATEST, MAX_BYTES, Fetched, Source
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode


class Consumer:
    """A consumer without a group. After each leader change, it validates its position with the new leader (KIP-320)."""

    def __init__(self, client: Client, partition: TopicPartition, offset: int = 0) -> None:
        self._client = client
        self.partition = partition
        self.position = offset
        """The offset of the next record."""
        self._epochs: list[tuple[int, int]] = []
        """Each leader epoch of the records read so far, with its first offset."""
        self._validated_in = NO_EPOCH
        """The epoch of the last leader that had all the records read so far."""

    async def poll(self, *, max_wait_s: float = 0.5, timeout_s: float = 10.0, max_bytes: int = MAX_BYTES) -> Fetched:
        """Returns the next records, which may be none, or the new position after a truncation.

        Raises ClientError if no leader responds within `timeout_s`.
        """
        fetched = await retrying(lambda: self._attempt(max_wait_s, max_bytes), timeout_s)
        self.position = fetched.next_offset
        if fetched.reset_to is not None:
            self._epochs = [(epoch, start) for epoch, start in self._epochs if start < fetched.reset_to]
        for record in fetched.records:
            if not self._epochs or self._epochs[-1][0] != record.leader_epoch:
                self._epochs.append((record.leader_epoch, record.offset))
        return fetched

    async def _attempt(self, max_wait_s: float, max_bytes: int) -> Fetched:
        async with self._client.leader(self.partition) as (leader, epoch):
            source = Source(leader, self.partition, self._client.request_timeout_s, epoch)
            position = await self._validated_position(source)
            if position == self.position:
                try:
                    return await source.fetch(position, max_wait_s=max_wait_s, max_bytes=max_bytes)
                except ClientError as error:
                    if error.code != ErrorCode.OFFSET_OUT_OF_RANGE:
                        raise
                position = await self._nearest_position(source)
            return Fetched(
                offset=self.position, next_offset=position, node=leader.node, leader_epoch=epoch, reset_to=position
            )

    async def _validated_position(self, leader: Source) -> int:
        """Returns the position, or a lower offset if the leader's log lacks records that were read.

        As for a follower, one round may not find the first such record, so the next poll validates again.
        """
        if leader.leader_epoch in (NO_EPOCH, self._validated_in):
            return self.position
        if self._epochs and self._epochs[-1][0] != NO_EPOCH:
            found = await leader.end_of_epoch(self._epochs[-1][0])
            if found.end_offset < 0:  # the log has no epochs, so it is empty and the fetch is out of range
                return self.position
            unknown_to_leader = (start for epoch, start in self._epochs if epoch > found.leader_epoch)
            if (common := min(found.end_offset, next(unknown_to_leader, self.position))) < self.position:
                return common
        self._validated_in = leader.leader_epoch
        return self.position

    async def _nearest_position(self, leader: Source) -> int:
        """Returns the end or the start of the log, whichever the position lies beyond."""
        if leader.leader_epoch == NO_EPOCH:
            await self._confirm_leader(leader.connection.node)
        if (end := await leader.list_offset(LATEST)) < self.position:
            return end
        if (start := await leader.list_offset(EARLIEST)) > self.position:
            return start
        raise ClientError(
            ErrorCode.OFFSET_OUT_OF_RANGE, f"{self.partition} did not have offset {self.position}", retriable=True
        )

    async def _confirm_leader(self, node: int) -> None:
        """Checks the leader in ZooKeeper. Without epochs, a former leader's shorter log would look like a truncation."""
        try:
            confirmed = await self._client.cluster.leader(self.partition) == node
        except EnvironmentFailure:
            confirmed = False
        if not confirmed:
            raise ClientError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"node {node} may no longer lead {self.partition}")
