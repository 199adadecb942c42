"""Runs a workload's `final_command` until its steps can be used."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from itertools import count

from kcontroller_chaos.analysis.clients.programs.writes import lacks_replica
from kcontroller_chaos.history.operations import INVOKE, OK, READ
from kcontroller_chaos.workloads.command.client import Launch, running
from kcontroller_chaos.workloads.command.steps import Step, StepParser
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import within

RETRY_US = 500_000


@dataclass(frozen=True, slots=True)
class Attempt:
    """One run of `final_command`."""

    launch: Launch
    parser: StepParser
    steps: list[Step]
    problem: str
    """Why its steps cannot be used, or an empty string."""

    @property
    def lacks_replica(self) -> bool:
        invoked: dict[int, int | None] = {}
        tried: set[int | None] = set()
        succeeded: set[int | None] = set()
        for step in self.steps:
            if step.f != READ:
                continue
            node = step.fields.get("node", invoked.pop(step.process, None))
            if step.type == INVOKE:
                invoked[step.process] = node
                continue
            tried.add(node)
            if step.type == OK:
                succeeded.add(node)
        return lacks_replica(tried, succeeded)


async def usable_attempt(
    launch_of: Callable[[int], Launch],
    new_parser: Callable[[], StepParser],
    clock: Clock,
    *,
    timeout_s: float,
    skip_unread_nodes: bool,
) -> Attempt:
    """Returns the attempt that succeeded, or raises EnvironmentFailure. `launch_of` takes an attempt's number.

    If a replica stays unread, it returns the last attempt that read the others, which can still prove a loss.
    """
    reported = launch_of(1)
    outcome = "it was still running"
    usable: Attempt | None = None
    with suppress(TimeoutError):
        async with within(timeout_s):
            for number in count(1):
                attempt = await _attempt(launch_of(number), new_parser(), clock)
                if attempt.problem:
                    reported = attempt.launch
                    outcome = f"attempt {number} {attempt.problem}"
                else:
                    usable = attempt
                    if skip_unread_nodes or not attempt.lacks_replica:
                        break
                await clock.sleep_us(RETRY_US)
    if usable is None:
        hint = "if the service needs longer to recover, increase `final_timeout_s`"
        raise reported.failure(f"did not succeed within {timeout_s:g} s: {outcome}", hint)
    return usable


async def _attempt(launch: Launch, parser: StepParser, clock: Clock) -> Attempt:
    steps: list[Step] = []
    async with running(launch, clock, parser) as client:
        status = await client.follow(steps.append)
    if status:
        return Attempt(launch, parser, steps, f"exited with status {status}")
    if not steps:
        raise launch.failure("printed no operation", 'print {"type": "ok", "f": "read", "value": [...]} on stdout')
    problem = "" if any(step.type == OK for step in steps) else "printed no `ok` step"
    return Attempt(launch, parser, steps, problem)
