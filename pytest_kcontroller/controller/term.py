"""The state that exists only while this node is the active controller, and is discarded when it resigns (KAFKA-5310)."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.controller.batch import Requests
from pytest_kcontroller.controller.candidacy import ElectedEpoch
from pytest_kcontroller.controller.channels import ChannelManager
from pytest_kcontroller.controller.configs import Configs
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.leader import Elections
from pytest_kcontroller.controller.log_ends import LogEndReader
from pytest_kcontroller.controller.machines.partitions import PartitionMachine
from pytest_kcontroller.controller.machines.rejections import StateChangeLog
from pytest_kcontroller.controller.machines.replicas import ReplicaMachine
from pytest_kcontroller.controller.machines.states import StateZnodes
from pytest_kcontroller.controller.skipped import Skipped
from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.history import ControllerResigned, HistoryEvent
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.runtime.ports import Runtime
from pytest_kcontroller.zookeeper.store import Store

if TYPE_CHECKING:
    from pytest_kcontroller.controller.events.event import Event


class Term:
    """One period as the active controller. `context.epoch` is its controller epoch."""

    def __init__(
        self,
        runtime: Runtime,
        node: int,
        elected: ElectedEpoch,
        store: Store,
        elections: Elections,
        channels: ChannelManager,
        put: Callable[[Event], None],
        config: Mapping[str, Any],
        log_ends: LogEndReader,
        on_unclean_election: Callable[[], None],
        controllers: Collection[int] = (),
        default_strategy: AssignmentStrategy | None = None,
    ) -> None:
        """`put` appends an event to the controller's queue. `config` uses Kafka's setting names."""
        self.runtime = runtime
        self.store = store
        self.channels = channels
        self.put = put
        self.config = config
        self.default_strategy = default_strategy
        self.selector_defines_preferred = elections.defines_preferred_leader
        """Whether the `preferred` selector's choice takes the place of the first replica."""
        self._timer: asyncio.TimerHandle | None = None
        self.context = context = Context(elected.epoch, elected.epoch_version, node, controllers)
        self.requests = Requests(node, context, channels.send)
        self.skipped = skipped = Skipped(runtime.record)
        self.states = StateZnodes(context, store, runtime.holds, runtime.record, skipped)
        state_change_log = StateChangeLog(context, runtime.record)
        unclean = UNCLEAN_LEADER_ELECTION.of(config)
        self.configs = configs = Configs(store, node, skipped, unclean=unclean)
        self.partitions = PartitionMachine(
            context,
            self.states,
            elections,
            self.requests,
            configs,
            state_change_log,
            runtime.record,
            skipped,
            log_ends,
            on_unclean_election,
        )
        self.replicas = ReplicaMachine(context, self.states, self.requests, state_change_log)

    def record(self, event: HistoryEvent) -> None:
        self.runtime.record(event)

    def schedule(self, seconds: float, event: Event) -> None:
        """Enqueues `event` after a delay, unless the controller resigns first. Only one may be scheduled at a time."""
        self._timer = asyncio.get_running_loop().call_later(seconds, self.put, event)

    def end(self, reason: str, failover_error: str) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self.channels.close()
        self.record(ControllerResigned(epoch=self.context.epoch, reason=reason, failover_error=failover_error))
