"""What one process of a workload works with: the cluster, its pace, and the log of its operations."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Any

from kcontroller_chaos.faults.input import Input
from kcontroller_chaos.history.operations import (
    CLIENT_CONSUME,
    CLIENT_PRODUCE,
    EXPECT,
    FAIL,
    INFO,
    INVOKE,
    OK,
    PRODUCE,
    STOPPED,
    Operation,
    OperationLog,
)
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.masking import has_secrets, mask_evidence
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import within

LONGEST_INTERVAL = 1.5
"""The longest time between two ticks, as a multiple of the mean."""
_RESERVED = ("id", "workload", "process", "type", "f", "t_us")
_NAMES = (*_RESERVED, "topic")
"""The fields that must match the campaign, so that they are never masked."""


class OperationRecorder:
    """Numbers and timestamps the operations of all workloads of a run."""

    def __init__(self, log: OperationLog, clock: Clock) -> None:
        self._log = log
        self._clock = clock
        self._count = 0
        self.succeeded = Counter[str]()
        """The number of `ok` operations of each workload."""
        self._open: dict[int, dict[str, Any]] = {}
        self.written: dict[TopicPartition, None] = {}
        """The partitions of all `produce` operations, whatever their outcome."""
        self.values: set[object] = set()
        """Identifies the values that commands have written, which must be unique in the run."""
        self.command_topics: dict[str, None] = {}
        """The topics that commands have produced to, whatever the outcome."""
        self.acknowledged_us: dict[TopicPartition, int] = {}
        """When the latest acknowledged `produce` of each partition began."""
        self.numbers: set[bytes] = set()
        """Those that `{n}` has given."""
        self.number_shift = 0
        """Moves the values of `{n}` within each client's range."""
        self.on_consume: Callable[[Operation], None] = lambda step: None
        """Gets each `consume` step of a command that is `ok`."""
        self.expected = defaultdict[str, list[str]](list)
        """The messages that commands have declared for each topic."""

    @property
    def count(self) -> int:
        return self._count

    def invoke(
        self, workload: str, process: int, f: str, fields: dict[str, Any], *, t_us: int | None = None
    ) -> Invocation:
        head = {"id": self._count, "workload": workload, "process": process, "type": INVOKE, "f": f}
        self._open[self._count] = self._write(head, fields, t_us)
        self._count += 1
        if f == PRODUCE:
            self.written[TopicPartition(fields["topic"], fields["partition"])] = None
            if "n" in fields:
                self.numbers.add(b"%d" % fields["n"])
        elif f == CLIENT_PRODUCE:
            self.command_topics[fields["topic"]] = None
        return Invocation(self, self._count - 1)

    def complete(self, operation: int, outcome: str, fields: dict[str, Any], *, t_us: int | None = None) -> Operation:
        """Records the completion, and returns it as it is stored, but unmasked."""
        if operation not in self._open:
            raise ValueError(f"operation {operation} is already complete")
        step = self._write(self._open[operation] | {"type": outcome}, fields, t_us)
        if outcome == OK and step["f"] == PRODUCE:
            self.acknowledged_us[TopicPartition(step["topic"], step["partition"])] = self._open[operation]["t_us"]
        elif outcome == OK and step["f"] == CLIENT_CONSUME:
            self.on_consume(step)
        elif outcome == OK and step["f"] == EXPECT:
            self.expected[step["topic"]].append(step["value"])
        self.succeeded[self._open.pop(operation)["workload"]] += outcome == OK
        return step

    def abandon_open(self, workloads: Collection[str]) -> None:
        """Completes every open operation of these workloads as `info`."""
        for operation in [number for number, step in self._open.items() if step["workload"] in workloads]:
            self.complete(operation, INFO, {"error": STOPPED})

    def _write(self, head: dict[str, Any], fields: dict[str, Any], t_us: int | None) -> dict[str, Any]:
        if reserved := [name for name in _RESERVED if name in fields]:
            raise ValueError(f"an operation cannot have its own field `{reserved[0]}`")
        step = head | {"t_us": self._clock.now_us() if t_us is None else t_us} | fields
        self._log.append(_masked(step))
        return step


def _masked(step: dict[str, Any]) -> dict[str, Any]:
    if not has_secrets():
        return step
    return {name: value if name in _NAMES else mask_evidence(value) for name, value in step.items()}


@dataclass(frozen=True, slots=True)
class Invocation:
    """An operation in progress. Complete it once. The completion repeats the invocation's fields and adds `fields`."""

    _recorder: OperationRecorder
    id: int

    def ok(self, **fields: Any) -> None:
        """Records that the operation took effect."""
        self._recorder.complete(self.id, OK, fields)

    def fail(self, error: str, **fields: Any) -> None:
        """Records that the operation certainly had no effect."""
        self._recorder.complete(self.id, FAIL, {"error": error, **fields})

    def info(self, error: str, **fields: Any) -> None:
        """Records that the outcome is unknown, as after a timeout."""
        self._recorder.complete(self.id, INFO, {"error": error, **fields})


@dataclass(slots=True, kw_only=True)
class Process:
    """The argument of `Workload.run`. As in Jepsen, a process is one client that performs one operation at a time."""

    cluster: Cluster
    clock: Clock
    rng: Random
    """This process's random stream, derived from the seed."""
    workload: str
    """The id of the workload, such as `produce-0`."""
    number: int
    """The number of the process within its workload, from 0."""
    partitions: tuple[TopicPartition, ...]
    """The result of `Workload.partitions`."""
    _recorder: OperationRecorder
    _stopping: asyncio.Event
    _final: bool = False
    _ready: asyncio.Event = field(default_factory=asyncio.Event)
    _send_input: Callable[[Input], Awaitable[None]] | None = None
    _tick_us: int | None = field(default=None, init=False)

    @property
    def running(self) -> bool:
        """True until the campaign's duration has passed and its last fault has healed."""
        return not self._stopping.is_set()

    async def wait_until_stopped(self) -> None:
        """Waits until `running` is false."""
        await self._stopping.wait()

    async def tick(self, rate: float) -> bool:
        """Waits until the next operation is due, at `rate` per second on average, and returns `running`.

        The intervals vary randomly by half. A process that was delayed does not catch up in a burst.
        """
        now_us = self.clock.now_us()
        interval_us = round(self.rng.uniform(0.5, LONGEST_INTERVAL) / rate * 1e6)
        due_us = (now_us if self._tick_us is None else self._tick_us) + interval_us
        self._tick_us = max(now_us, due_us)
        with suppress(TimeoutError):
            async with within((self._tick_us - now_us) / 1e6):
                await self._stopping.wait()
        return self.running

    def invoke(self, f: str, /, **fields: Any) -> Invocation:
        """Records the start of an operation. `f` names its function. The values of `fields` must be JSON."""
        return self._recorder.invoke(self.workload, self.number, f, fields | ({"final": True} if self._final else {}))
