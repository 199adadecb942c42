"""Pairs the steps of one client into operations, and records them."""

from dataclasses import dataclass
from itertools import chain
from typing import Any

from kcontroller_chaos.analysis.clients.applications.activity import Activity
from kcontroller_chaos.history.operations import (
    CLIENT_CONSUME,
    CLIENT_PRODUCE,
    EXPECT,
    FOLLOWS,
    INFO,
    INVOKE,
    OVERLAPS,
    READ,
    STOPPED,
    UNKNOWN_ORDER,
    WRITE,
)
from kcontroller_chaos.workloads.command.steps import InvalidStepError, Step, quoted
from kcontroller_chaos.workloads.process import OperationRecorder

MAX_OPERATIONS = 1_000_000
"""The limit for a run, whose invariants keep the operations in memory."""


@dataclass(frozen=True, slots=True)
class _Open:
    id: int
    step: Step
    start_us: int


class Pairing:
    """Records the steps of the copy `copy` of `copies`. Its thread N becomes the process `N * copies + copy`."""

    def __init__(
        self,
        recorder: OperationRecorder,
        workload: str,
        *,
        copy: int,
        copies: int,
        started_us: int,
        final: bool,
        activity: Activity,
    ) -> None:
        self._activity = activity
        self._recorder = recorder
        self._workload = workload
        self._copy = copy
        self._copies = copies
        self._started_us = started_us
        self._marker = {"final": True} if final else {}
        self._open: dict[int, _Open] = {}
        self._sending: dict[tuple[str, str | None], list[_Open]] = {}
        """The open `produce` operations by topic and value. A producer's thread has many at a time."""
        self._idle_since_us: dict[int, int] = {}
        """For each thread, the earliest time at which its last operation can have ended."""

    def add(self, step: Step) -> None:
        """Records a step. Raises InvalidStepError if it contradicts an earlier one."""
        self._activity.printed.add(step.f)
        if step.f == CLIENT_PRODUCE:
            self._add_produce(step)
            return
        if step.f == EXPECT:  # it may come in the middle of another operation
            self._complete(self._invoke(step, step.earliest_us), step, {})
            return
        opened = self._open.get(step.process)
        if step.type == INVOKE:
            if opened is not None:
                what = f"`process` {step.process} has not completed its invoke in line {opened.step.line}"
                raise InvalidStepError(step.line, f"{what}; give each thread its own `process`")
            self._open[step.process] = self._invoke(step, step.earliest_us)
            return
        if opened is None:
            idle_since_us = self._idle_since_us.get(step.process, self._started_us)
            opened = self._invoke(step, idle_since_us if step.start_us is None else step.start_us)
        else:
            _check_completes(step, opened.step)
            del self._open[step.process]
        self._complete(opened, step, step.fields)
        self._idle_since_us[step.process] = step.earliest_us

    def _add_produce(self, step: Step) -> None:
        """A value may be sent any number of times. A completion closes its oldest invoke, preferably of its thread."""
        key = step.fields["topic"], step.fields["value"]
        sending = self._sending.setdefault(key, [])
        if step.type == INVOKE:
            sending.append(self._invoke(step, step.earliest_us))
            return
        if sending:
            opened = sending.pop(
                next((n for n, pending in enumerate(sending) if pending.step.process == step.process), 0)
            )
        else:
            opened = self._invoke(step, self._started_us if step.start_us is None else step.start_us)
        if not sending:
            del self._sending[key]
        self._complete(opened, step, step.fields)

    def _complete(self, opened: _Open, step: Step, fields: dict[str, Any]) -> None:
        stored = self._recorder.complete(opened.id, step.type, fields, t_us=max(step.latest_us, opened.start_us))
        self._activity.add(stored, opened.start_us)

    def close(self) -> None:
        """Completes the open operations as `info`. Call it after the client has exited."""
        for opened in chain(self._open.values(), *self._sending.values()):
            self._recorder.complete(opened.id, INFO, {"error": STOPPED})
        self._open.clear()
        self._sending.clear()

    def _invoke(self, step: Step, start_us: int) -> _Open:
        if self._recorder.count >= MAX_OPERATIONS:
            raise InvalidStepError(step.line, f"the run has more than {MAX_OPERATIONS:,} operations; lower the rate")
        if step.f == WRITE:
            self._claim_value(step)
        # A completion that stands for its invoke has the result in its fields.
        known = ("node", "value") if step.type == INVOKE or step.f == WRITE else ("node",)
        record = ("topic", "value", "acks") if step.f in (CLIENT_PRODUCE, CLIENT_CONSUME, EXPECT) else ()
        fields = {name: step.fields[name] for name in (*known, *record) if name in step.fields} | self._marker
        if step.type != INVOKE and step.f in (WRITE, CLIENT_PRODUCE):
            fields["implied"] = True
        if step.f in (WRITE, READ):
            fields["order"] = self._order(step)
        process = step.process * self._copies + self._copy
        return _Open(self._recorder.invoke(self._workload, process, step.f, fields, t_us=start_us).id, step, start_us)

    def _order(self, first: Step) -> str:
        """Relates the operation whose first line is this step to the previous completion of its process.

        A completion without `process` may come from any thread, so it does not show when its operation began.
        """
        begun_by_us = first.latest_us if first.type == INVOKE or first.start_us is None else first.start_us
        if begun_by_us < self._idle_since_us.get(first.process, self._started_us):
            return OVERLAPS
        return FOLLOWS if first.type == INVOKE or first.names_process else UNKNOWN_ORDER

    def _claim_value(self, step: Step) -> None:
        if (value := step.fields.get("value")) is None:
            raise InvalidStepError(step.line, "`value` is missing, expected the unique value that is written")
        if (key := (isinstance(value, bool), value)) in self._recorder.values:
            what = f"`value` {quoted(value)} was written before; each write needs its own, also across copies ({{process}})"
            raise InvalidStepError(step.line, f"{what} and restarts (keep a counter in {{dir}})")
        self._recorder.values.add(key)


def _check_completes(step: Step, invoke: Step) -> None:
    pairs = {"f": (step.f, invoke.f)}
    if step.f == invoke.f == WRITE and "value" in step.fields:
        pairs["value"] = step.fields["value"], invoke.fields["value"]
    for name, (found, expected) in pairs.items():
        if found != expected:
            what = (
                f"`{name}` is {quoted(found)}, but the open invoke of `process` {step.process} has {quoted(expected)}"
            )
            raise InvalidStepError(step.line, f"{what} (line {invoke.line})")
