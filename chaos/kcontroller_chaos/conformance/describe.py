"""The result of a scenario as text, with both sides of its first difference next to each other."""

import difflib
import json
from collections.abc import Iterator
from itertools import zip_longest
from typing import Any

from kcontroller_chaos.conformance.causes import SETTLING
from kcontroller_chaos.conformance.checking import Outcome, Result
from kcontroller_chaos.conformance.differences import Aspect, Difference
from kcontroller_chaos.conformance.fields import not_compared
from kcontroller_chaos.conformance.recordings import NO_RESPONSE, Step
from pytest_kcontroller.utils.wording import abridge

NAMES = {
    "ce": "controller_epoch",
    "le": "leader_epoch",
    "pe": "partition_epoch",
    "rec": "leader_recovery_state",
    "new": "is_new",
}
"""The full names of a recording's abbreviated fields."""
MAX_ROWS = 40
MAX_TITLE = 40


def headline(result: Result) -> str:
    comparison = result.comparison
    steps = result.recording.scenario.steps
    if result.outcome is Outcome.EQUAL:
        part = f"{comparison.steps} of " if comparison.steps < len(steps) else ""
        return f"equal in {part}{len(steps)} steps"
    step = comparison.differences[0].step if comparison.differences else comparison.unanswered[0]
    at = f"at step {step}: {step_text(steps[step])}"
    if result.outcome is Outcome.UNKNOWN:
        return f"unknown {at}"
    if result.outcome is Outcome.NEVER_SETTLES:
        first = comparison.differences[0]
        sides = {result.recording.system: first.recorded, result.controller: first.actual}
        return f"never settles ({' and '.join(name for name, settled in sides.items() if not settled)}) {at}"
    return f"differs {at}"


def not_compared_line() -> str:
    return f"request fields that are not compared: {', '.join(not_compared())}"


def step_text(step: Step) -> str:
    return " ".join(part if isinstance(part, str) else json.dumps(part) for part in step if part is not None)


def detail_lines(result: Result) -> list[str]:
    lines = list(_deliberate_lines(result))
    comparison = result.comparison
    if comparison.unanswered:
        steps = ", ".join(f"step {number}" for number in comparison.unanswered)
        lines.append(f"not tested: neither controller responded to the request of {steps}")
    if result.unstable:
        lines.append(f"{result.unstable} gave other results in a second run: it has a race, or this machine stalled")
        lines.append("run the scenario again, with KC_TIMEOUT_SCALE=2 on a busy machine")
    elif comparison.third_behaviour:
        lines.append(f"this matches neither {result.recording.system} nor the built-in controller: check it yourself")
    if comparison.differences and result.outcome is not Outcome.NEVER_SETTLES:
        first, *others = comparison.differences
        against = "expected" if first.aspect is Aspect.AUDIT else result.against
        lines += [f"{first.what}:", *side_by_side(first, against, result.controller)]
        if NO_RESPONSE in (first.recorded, first.actual):
            lines.append("one controller sent no valid response; an older release may lack this request")
        if others:
            lines.append(f"this step also differs in {abridge([difference.what for difference in others], limit=1)}")
    if result.directory is not None:
        lines.append(f"logs: {result.directory}")
    return lines


def _deliberate_lines(result: Result) -> Iterator[str]:
    found: dict[str, list[str]] = {}
    for scope, divergence in result.comparison.excused.items():
        name = "all results" if scope == SETTLING else scope.rpartition("/")[2]
        what = name if divergence.cause.only is None else f"the offline replicas of {name}"
        found.setdefault(divergence.cause.situation, []).append(f"{what} from step {divergence.step}")
    for situation, scopes in found.items():
        cause = f"{situation[0].lower()}{situation[1:]}"
        yield f"deliberate difference: {cause}; not compared with the recording: {', '.join(scopes)}"
    if SETTLING in result.comparison.excused:
        yield f"the recording stops there, because {result.recording.system} never settled"


def side_by_side(difference: Difference, recorded: str, actual: str) -> list[str]:
    """Returns two columns, in which `*` marks the rows that differ."""
    left = _lines(difference.recorded)
    right = _lines(difference.actual)
    rows: list[tuple[str, str]] = []
    for _, a, a_end, b, b_end in difflib.SequenceMatcher(None, left, right, autojunk=False).get_opcodes():
        rows += zip_longest(left[a:a_end], right[b:b_end], fillvalue="")
    first = next((number for number, (left_line, right_line) in enumerate(rows) if left_line != right_line), 0)
    start = max(0, min(first - MAX_ROWS // 4, len(rows) - MAX_ROWS))
    cut = [("...", "...")]
    rows = cut * (start > 0) + rows[start : start + MAX_ROWS] + cut * (start + MAX_ROWS < len(rows))
    recorded = recorded if len(recorded) <= MAX_TITLE else f"{recorded[: MAX_TITLE - 3]}..."
    width = max(len(recorded), *(len(left_line) for left_line, _ in rows))
    body = [
        f"{' ' if left_line == right_line else '*'} {left_line:<{width}} | {right_line}".rstrip()
        for left_line, right_line in rows
    ]
    return [f"  {recorded:<{width}} | {actual}", *body]


def _lines(value: Any, indent: str = "") -> list[str]:
    if value is None:
        return ["(none)"]
    if isinstance(value, list) and any(isinstance(item, dict | str) for item in value):
        return [f"{'  ' if n else '- '}{line}" for item in value for n, line in enumerate(_lines(item))]
    if not (isinstance(value, dict) and value):
        return [json.dumps(value)]
    lines: list[str] = []
    for name, item in sorted((NAMES.get(key, key), item) for key, item in value.items()):
        nested = isinstance(item, dict) and item
        lines += (
            [f"{indent}{name}:", *_lines(item, f"{indent}  ")] if nested else [f"{indent}{name}: {json.dumps(item)}"]
        )
    return lines
