"""Pairs the steps of one client into operations, and records them."""

from __future__ import annotations

from dataclasses import dataclass

from kcontroller_chaos.history.operations import INFO, INVOKE, WRITE
from kcontroller_chaos.workloads.command.steps import InvalidStepError, Step, quoted
from kcontroller_chaos.workloads.process import STOPPED, OperationRecorder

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
        self, recorder: OperationRecorder, workload: str, *, copy: int, copies: int, started_us: int, final: bool
    ) -> None:
        self._recorder, self._workload, self._copy, self._copies = recorder, workload, copy, copies
        self._started_us = started_us
        self._marker = {"final": True} if final else {}
        self._open: dict[int, _Open] = {}
        self._idle_since_us: dict[int, int] = {}
        """For each thread, the earliest time at which its last operation can have ended."""

    def add(self, step: Step) -> None:
        """Records a step. Raises InvalidStepError if it contradicts an earlier one."""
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
        self._recorder.complete(opened.id, step.type, step.fields, t_us=max(step.latest_us, opened.start_us))
        self._idle_since_us[step.process] = step.earliest_us

    def close(self) -> None:
        """Completes the open operations as `info`. Call it after the client has exited."""
        for opened in self._open.values():
            self._recorder.complete(opened.id, INFO, {"error": STOPPED})
        self._open.clear()

    def _invoke(self, step: Step, start_us: int) -> _Open:
        if self._recorder.count >= MAX_OPERATIONS:
            raise InvalidStepError(step.line, f"the run has more than {MAX_OPERATIONS:,} operations; lower the rate")
        if step.f == WRITE:
            self._claim_value(step)
        # A completion that stands for its invoke has the result in its fields.
        known = ("node", "value") if step.type == INVOKE or step.f == WRITE else ("node",)
        fields = {name: step.fields[name] for name in known if name in step.fields} | self._marker
        if step.type != INVOKE and step.f == WRITE:
            fields["implied"] = True
        process = step.process * self._copies + self._copy
        return _Open(self._recorder.invoke(self._workload, process, step.f, fields, t_us=start_us).id, step, start_us)

    def _claim_value(self, step: Step) -> None:
        if (value := step.fields.get("value")) is None:
            raise InvalidStepError(step.line, "`value` is missing, expected the unique value that is written")
        if (key := (isinstance(value, bool), value)) in self._recorder.values:
            what = f"`value` {quoted(value)} was written before; each write needs its own, also across copies ({{process}})"
            raise InvalidStepError(step.line, what)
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
