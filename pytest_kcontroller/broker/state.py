"""The state of one broker, which controller requests modify."""

from collections.abc import Callable, Iterable
from typing import Protocol

from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.broker.refusals import Refusals
from pytest_kcontroller.broker.replicas import PendingIsr, Replicas
from pytest_kcontroller.model.cluster import UNKNOWN_EPOCH, Address, TopicPartition
from pytest_kcontroller.model.history import Record
from pytest_kcontroller.wire.errors import ErrorCode


class ControllerRequest(Protocol):
    """The epochs that every controller request carries."""

    controller_epoch: int
    broker_epoch: int


class BrokerState:
    """One broker's replicas, metadata cache and broker epoch."""

    def __init__(
        self, broker: int, record: Record, link: Callable[[int], Address | None], log_dirs: LogDirs | None = None
    ) -> None:
        """`link` returns a node's proxy address, if it has one. Without `log_dirs`, nothing is persisted."""
        self.broker, self.record, self._link, self.log_dirs = broker, record, link, log_dirs
        if log_dirs is not None:
            log_dirs.on_offline = self._go_offline
        self.replicas = Replicas(broker)
        self.metadata = MetadataCache()
        self.refusals = Refusals(record)
        self.records_metadata = False
        """Whether to record each metadata update."""
        self.held: dict[int, set[TopicPartition]] = {}
        """The nodes that a test keeps from fetching, each with the partitions that this broker has led since before."""
        self.broker_epoch = UNKNOWN_EPOCH
        """The czxid of the current registration, or -1 before the first."""
        self.on_change: Callable[[], None] = lambda: None
        """Called when replicas or metadata may have changed."""
        self.on_replicas_changed: Callable[[Iterable[TopicPartition]], None] = lambda _: None
        """Called with the partitions whose role, ISR or log may have changed."""
        self.on_isr_proposed: Callable[[], None] = lambda: None
        """Called when the leader of an active partition has made an ISR change pending."""

    @property
    def several_dirs(self) -> bool:
        """Whether brokers have several log directories, so that a live broker can have offline replicas."""
        return self.log_dirs is not None and self.log_dirs.several

    def _go_offline(self, tps: Iterable[TopicPartition]) -> list[TopicPartition]:
        """Takes the hosted replicas among `tps` offline and returns them (ReplicaManager.handleLogDirFailure).

        The others only lose their logs. A later LeaderAndIsr detects that, and recreates them if they are new.
        """
        hosted = [tp for tp in tps if self.replicas.get(tp) is not None]
        self.replicas.go_offline(hosted)
        self.on_replicas_changed(hosted)
        return hosted

    def set_held(self, nodes: Iterable[int]) -> None:
        """Replaces the nodes that a test keeps from fetching."""
        self.held = {node: self.held.get(node, self._led_partitions()) for node in nodes}
        self.on_change()

    def _led_partitions(self) -> set[TopicPartition]:
        return {replica.tp for replica in self.replicas.hosted if replica.leader == self.broker}

    def pending_isrs(self) -> tuple[PendingIsr, ...]:
        """Returns the ISR changes to send; see Replicas.pending.

        A live follower of an idle partition counts as caught up, unless it is held or the controller reports its
        replica as offline.
        """
        if self.log_dirs is not None and self.log_dirs.halted:
            return ()
        active = () if self.log_dirs is None else self.log_dirs.logs
        if not self.several_dirs:
            return self.replicas.pending(self.metadata.live, active=active, held=self.held)
        return self.replicas.pending(
            self.metadata.live,
            lambda replica, broker: self.metadata.online(replica.tp, replica.leader_epoch, broker),
            self.metadata.with_offline,
            active,
            self.held,
        )

    def admit(self, request: ControllerRequest) -> ErrorCode:
        """Checks a controller request's epochs; see Replicas.admit."""
        return self.replicas.admit(
            controller_epoch=request.controller_epoch,
            broker_epoch=request.broker_epoch,
            own_broker_epoch=self.broker_epoch,
        )

    def address_of(self, broker: int) -> Address | None:
        """Returns a broker's proxy address or registered address, or None if it is unknown."""
        if (link := self._link(broker)) is not None:
            return link
        known = self.metadata.brokers.get(broker)
        return None if known is None else known.address
