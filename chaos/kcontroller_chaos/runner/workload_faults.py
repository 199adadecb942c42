"""Runs `kill`, `graceful_stop` and `pause` on the copies of a `command` workload.

A copy has one fault at a time. These faults claim nothing of the cluster, so they may overlap with any fault on it.
"""

from collections.abc import Sequence

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.catalogue.placement import check_target_kind
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._applications import ApplicationFault
from kcontroller_chaos.faults._processes import KILL_S, SIGKILLED
from kcontroller_chaos.faults.graceful_stop import GracefulStop
from kcontroller_chaos.faults.kill import Kill
from kcontroller_chaos.faults.pause import Pause
from kcontroller_chaos.injection import Evidence, Injection
from kcontroller_chaos.runner.admission import CONFLICT_TIMEOUT_S
from kcontroller_chaos.runner.application_faults import ApplicationSteps, application_steps
from kcontroller_chaos.runner.order import POLL_US, Order
from kcontroller_chaos.runner.workload_runner import WorkloadRunner
from kcontroller_chaos.workloads.command.client import PAUSE_S
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.workload import Command
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.model.workload_target import workload_of
from pytest_kcontroller.runtime.ports import Clock


class _OnCopies:
    """The steps of a fault on the running ones of these copies. Raises EnvironmentFailure if all have exited."""

    def __init__(self, command: Command, copies: Sequence[Copy], ready_s: float) -> None:
        self.command = command
        self.ready_s = ready_s
        self._clients = {copy: copy.client for copy in copies if copy.client is not None and copy.client.is_running}
        if not self._clients:
            raise EnvironmentFailure("the workload's process has already exited by itself")


class _Kill(_OnCopies):
    async def inject(self, on: Injection) -> None:
        for client in self._clients.values():
            client.kill()

    async def observe(self, on: Injection) -> Evidence:
        evidence = await self._wait_for_exits(on)
        if SIGKILLED not in evidence["statuses"]:
            raise EnvironmentFailure(f"{on.target} exited by itself before the signal arrived")
        return evidence

    async def _wait_for_exits(self, on: Injection) -> Evidence:
        while any(client.status is None for client in self._clients.values()):
            await on.clock.sleep_us(POLL_US)
        return {"statuses": [client.status for client in self._clients.values()], "exited_us": on.clock.now_us()}

    async def verify_active(self, on: Injection) -> None:
        """Does nothing, because only `heal` can start a copy again."""

    async def heal(self, on: Injection) -> None:
        copies = [copy for copy, client in self._clients.items() if client.interrupted]
        for copy in copies:
            copy.ready.clear()
            copy.ready_again_s = self.ready_s
            copy.restart.set()
        while any(copy.is_starting for copy in copies):
            await on.clock.sleep_us(POLL_US)
        if not all(copy.ready.is_set() for copy in copies):
            raise EnvironmentFailure(f"{on.target} did not become ready again")

    def within_s(self, on: Injection) -> float:
        return KILL_S


class _Stop(_Kill):
    async def inject(self, on: Injection) -> None:
        for client in self._clients.values():
            await client.terminate(scaled(self.command.grace_s))

    async def observe(self, on: Injection) -> Evidence:
        return await self._wait_for_exits(on)

    def within_s(self, on: Injection) -> float:
        return self.command.grace_s + KILL_S


class _Pause(_OnCopies):
    async def inject(self, on: Injection) -> None:
        for client in self._clients.values():
            await client.pause()

    async def observe(self, on: Injection) -> Evidence:
        while not self._is_paused():
            await on.clock.sleep_us(POLL_US)
        return {"state": PAUSED, "stopped_us": on.clock.now_us()}

    async def verify_active(self, on: Injection) -> None:
        if not self._is_paused():
            raise EnvironmentFailure(f"{on.target} was paused, but has exited or is running again")

    async def heal(self, on: Injection) -> None:
        for client in self._clients.values():
            client.resume()

    def within_s(self, on: Injection) -> float:
        return PAUSE_S

    def _is_paused(self) -> bool:
        return all(client.is_paused for client in self._clients.values())


type WorkloadSteps = _Kill | _Pause | ApplicationSteps
_STEPS: dict[str, type[_Kill | _Pause]] = {Kill.kind: _Kill, GracefulStop.kind: _Stop, Pause.kind: _Pause}


class WorkloadAdmission:
    """Decides when a fault on a workload may start."""

    def __init__(self, workloads: WorkloadRunner, order: Order, clock: Clock) -> None:
        self._workloads = workloads
        self._order = order
        self._clock = clock
        self._holders: dict[Copy, Action] = {}

    async def admit(self, action: Action, fault: Fault) -> WorkloadSteps:
        """Reserves the target's copies, and returns the fault's steps. Raises EnvironmentFailure if it cannot start."""
        target = str(action.target)
        exists = target in self._workloads.targets or workload_of(target) in self._workloads.producers
        if not exists or check_target_kind(fault, target):  # an edited schedule
            raise EnvironmentFailure(f"{fault.kind} cannot target {target!r} in this campaign")
        if isinstance(fault, ApplicationFault):
            return application_steps(action, fault, self._workloads)
        command, copies = self._workloads.targets[target]
        await self._wait_until_free(action, copies)
        steps = _STEPS[fault.kind](command, copies, self._workloads.ready_again_s(copies[0]))
        self._holders.update(dict.fromkeys(copies, action))
        return steps

    def release(self, action: Action) -> None:
        self._holders = {copy: holder for copy, holder in self._holders.items() if holder is not action}

    async def _wait_until_free(self, action: Action, copies: Sequence[Copy]) -> None:
        deadline_us = self._clock.now_us() + scaled(CONFLICT_TIMEOUT_S) * 1e6
        while any(copy in self._holders or copy.is_starting for copy in copies):
            timed_out = action.if_possible and self._clock.now_us() >= deadline_us
            for holder in filter(None, map(self._holders.get, copies)):
                if timed_out or self._overlaps_by_plan(action, holder):
                    raise EnvironmentFailure(
                        f"the fault on {action.target} conflicts with the active fault {holder.id}"
                    )
            await self._clock.sleep_us(POLL_US)

    def _overlaps_by_plan(self, action: Action, holder: Action) -> bool:
        """Waiting would hide such a planning error, or never end."""
        _, _, ends_with = (holder.until or "").partition(":")
        starts_inside = self._order.is_during(action.id, holder.id) or action.when == f"observed:{holder.id}"
        return starts_inside or ends_with == action.id
