"""The steps of `input`, `evict` and `scale_out`, which only a workload can have."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import closing

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults.evict import Evict
from kcontroller_chaos.faults.input import Input
from kcontroller_chaos.injection import Evidence, Injection
from kcontroller_chaos.runner.order import POLL_US
from kcontroller_chaos.runner.workload_runner import WorkloadRunner
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE
from pytest_kcontroller.cluster.records import Client
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.history import TrafficAssigned
from pytest_kcontroller.model.workload_target import workload_of

INPUT_S = 60.0
"""The time for the acknowledgements of an `input`, before KC_TIMEOUT_SCALE."""


class ApplicationSteps(ABC):
    """There is nothing to verify or to heal. `ready_s` is the time to observe the fault."""

    ready_s = INPUT_S

    async def inject(self, on: Injection) -> None:  # noqa: B027
        pass

    @abstractmethod
    async def observe(self, on: Injection) -> Evidence: ...

    async def verify_active(self, on: Injection) -> None:  # noqa: B027
        pass

    async def heal(self, on: Injection) -> None:  # noqa: B027
        pass

    def within_s(self, on: Injection) -> float:
        return self.ready_s


class _Input(ApplicationSteps):
    def __init__(self, fault: Input, clients: Sequence[Process]) -> None:
        self._fault = fault
        self._clients = clients

    async def observe(self, on: Injection) -> Evidence:
        await gather_all([client._send_input(self._fault) for client in self._clients if client._send_input])
        return {"clients": len(self._clients), "acknowledged_us": on.clock.now_us()}


class _Evict(ApplicationSteps):
    def __init__(self, command: Command) -> None:
        self._command = command
        self._evicted: list[str] = []

    async def inject(self, on: Injection) -> None:
        from pytest_kcontroller.infra.kafka_relay.causes import evict  # a simulated campaign has no relay

        with closing(Client(on.cluster)) as client:
            for group, member in _members(self._command, on):
                coordinator = await client.coordinator(group)
                _, address = on.cluster.route(CLIENT, str(coordinator.node), CLIENT_PLANE)
                if await evict(address, group, member):
                    self._evicted.append(member)
        if not self._evicted:
            raise EnvironmentFailure(f"{on.target} is no member of a consumer group")

    async def observe(self, on: Injection) -> Evidence:
        return {"members": self._evicted}


class _ScaleOut(ApplicationSteps):
    def __init__(self, command: Command, copy: Copy, ready_s: float) -> None:
        self._command = command
        self._copy = copy
        self.ready_s = ready_s
        self._earlier: list[tuple[str, str]] = []

    async def inject(self, on: Injection) -> None:
        if not self._copy.is_held_back:
            raise EnvironmentFailure(f"{on.target} has been started before")
        self._earlier = _members(self._command, on)
        self._copy.ready_again_s = self.ready_s
        self._copy.is_held_back = False

    async def observe(self, on: Injection) -> Evidence:
        """A copy that crashes has started too."""
        while not self._copy.finished and (self._copy.is_starting or self._is_joining(on)):
            await on.clock.sleep_us(POLL_US)
        return {"started_us": on.clock.now_us()}

    def _is_joining(self, on: Injection) -> bool:
        return bool(self._earlier) and _members(self._command, on) == self._earlier


def _members(command: Command, on: Injection) -> list[tuple[str, str]]:
    """Returns all that have ever been in the command's groups, each after its group."""
    on.feed.poll()
    assignments = on.feed.of(TrafficAssigned.kind)
    groups = {command.group}
    if not command.group:
        topics = command.input_topics
        for event in assignments:
            if not topics or any(name.rpartition("-")[0] in topics for name in event["partitions"]):
                groups.add(event["group"])
    return list(dict.fromkeys((event["group"], event["member"]) for event in assignments if event["group"] in groups))


def application_steps(action: Action, fault: Fault, workloads: WorkloadRunner) -> ApplicationSteps:
    target = str(action.target)
    if isinstance(fault, Input):
        return _Input(fault, workloads.producers[workload_of(target)])
    command, copies = workloads.targets[target]
    if isinstance(fault, Evict):
        return _Evict(command)
    return _ScaleOut(command, copies[0], workloads.ready_again_s(copies[0]) + command.catch_up_s)
