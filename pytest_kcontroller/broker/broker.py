"""Assembles a broker from its state, its request handlers, its replica manager and its ISR sender.

docs/4-internals/protocols.md lists how the broker differs from Kafka 3.9's.
"""

from collections.abc import Callable, Mapping
from contextlib import nullcontext

from pytest_kcontroller.broker.clients import handlers_of as handlers_of_clients
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.handlers import handlers_of
from pytest_kcontroller.broker.isr import IsrSender
from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.broker.replication.handlers import handlers_of as handlers_of_records
from pytest_kcontroller.broker.replication.manager import ReplicaManager
from pytest_kcontroller.broker.shutdown import ShutdownLimits, ShutdownResult, controlled_shutdown
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import Record
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import Clock, Transport
from pytest_kcontroller.wire.server import Handler


class BrokerHalf:
    """The broker part of a node; the other part is its controller."""

    def __init__(
        self,
        broker: int,
        *,
        transport: Transport,
        record: Record,
        address_of: Callable[[int], Address | None],
        request_timeout_us: int = 30_000_000,
        log_dirs: LogDirs | None = None,
    ) -> None:
        """`address_of` returns the address of a node's proxy, or None to use its registered address.

        `request_timeout_us` limits one AlterPartition (Kafka: controller.socket.timeout.ms, 30 s).
        """
        self.state = BrokerState(broker, record, address_of, log_dirs)
        self.clients: ClientContext | None = None
        """None if this broker does not serve clients."""
        self.replica_manager: ReplicaManager | None = None
        """None if this broker does not serve records."""
        self._transport = transport
        self._isr = IsrSender(self.state, transport, request_timeout_us=request_timeout_us)
        self.state.on_change = self._changed
        self.state.on_isr_proposed = self._isr.wake

    def handlers(self) -> Mapping[int, Handler]:
        """Returns the handlers for wire.server.serve."""
        return {
            **handlers_of(self.state),
            **({} if self.clients is None else handlers_of_clients(self.clients)),
            **({} if self.replica_manager is None else handlers_of_records(self.replica_manager)),
        }

    def on_registered(self, broker_epoch: int) -> None:
        """Sets the broker epoch, which is the czxid of the new registration in /brokers/ids."""
        self.state.broker_epoch = broker_epoch
        self._isr.wake()

    def _changed(self) -> None:
        self._isr.wake()
        if self.clients is not None:
            self.clients.changed()

    async def run(self) -> None:
        """Replicates records, and sends ISR changes to the controller, until cancelled."""
        async with Nursery() as tasks:
            with nullcontext() if self.replica_manager is None else self.replica_manager.running(tasks):
                await self._isr.run()

    async def controlled_shutdown(self, clock: Clock, limits: ShutdownLimits) -> ShutdownResult:
        """Asks the controller to move leadership off this broker before it stops."""
        return await controlled_shutdown(self.state, limits, transport=self._transport, clock=clock)
