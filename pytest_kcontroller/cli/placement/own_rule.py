"""Applies a plugin's own rule to a finished plan, which the rule therefore cannot change."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from kcontroller_chaos.search.stopwatch import stopwatch
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.cluster_view import LazyTopics, were_topics_read
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.model.text import printable
from pytest_kcontroller.model.wording import pluralize
from pytest_kcontroller.plugin.plan_views import FinishedPlan
from pytest_kcontroller.plugin.rebalancing import Topics
from pytest_kcontroller.plugin.requests import copy_request
from pytest_kcontroller.runtime.own_rule import METHOD, OwnRule, Ruling
from pytest_kcontroller.runtime.scale import scale_timeout

BUDGET_S = 10.0
BUDGET_PER_REQUEST_S = 0.002
"""Without --strict, these limit the whole check, because a rule that reads all topics takes quadratic time."""
_OUT_OF_TIME = Ruling("the check ran out of time; --strict checks every request", decided=False)
_MAX_LISTED = 5
_FRAME = re.compile(r'^  File "(.+)", line (\d+), in .+\n    (.+)', re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Finding:
    topic: str
    problem: str
    traceback: str

    def describe(self) -> str:
        """Adds the failed line to a generic problem, such as a crash or an assertion without a message."""
        text = f"topic {self.topic!r}: {self.problem}"
        frames = _FRAME.findall(self.traceback)
        if METHOD not in self.problem or not frames:
            return text
        file, number, source = frames[-1]
        return f"{text} at {file}:{number}: {source}"


@dataclass(slots=True)
class PlanVerdict:
    requests: int = 0
    breaches: list[Finding] = field(default_factory=list)
    undecided: list[Finding] = field(default_factory=list)

    def add(self, topic: str, ruling: Ruling) -> None:
        self.requests += 1
        if ruling.problem:
            findings = self.breaches if ruling.decided else self.undecided
            findings.append(Finding(topic, ruling.problem, ruling.traceback))

    @property
    def strict_status(self) -> ExitCode:
        if self.breaches:
            return ExitCode.VIOLATED
        return ExitCode.UNKNOWN if self.undecided else ExitCode.OK

    def lines(self) -> list[str]:
        """Describes the findings, with the breaches last."""
        total = pluralize(self.requests, "request")
        return [
            *_describe(
                f"the strategy's own rule gave no verdict in {len(self.undecided)} of {total}", self.undecided, 1
            ),
            *_describe(f"the plan breaks the strategy's own rule in {len(self.breaches)} of {total}", self.breaches),
        ]


class OrderVerdict(PlanVerdict):
    """The verdict of a selector's rule. `requests` are elections, and `undecided` has one finding for each batch."""

    def lines(self) -> list[str]:
        total = pluralize(self.requests, "election")
        return [
            *_describe("the selector's own rule gave no verdict", self.undecided, 1),
            *_describe(f"the plan breaks the selector's own rule in {len(self.breaches)} of {total}", self.breaches),
        ]


def _describe(heading: str, findings: Sequence[Finding], limit: int = _MAX_LISTED) -> list[str]:
    if not findings:
        return []
    ending = ", such as:" if len(findings) > limit else ":"
    listed = [printable(f"  {finding.describe()}") for finding in findings[:limit]]
    return [heading + ending, *listed]


def judge_plan(
    strategy: object, create: Callable[[], object], placed: Topics, rebalance: Callable[..., Topics], *, strict: bool
) -> PlanVerdict:
    """`create` makes a second instance for the rule. `rebalance` takes a strategy and `limit_s`, and produced `placed`.

    The requests are built again, because keeping each one's view of the cluster could take quadratic memory. A request
    has the later topics at their old places, so a rule that reads them is applied again with the finished placement.
    """
    replay = _Replay(strategy, _load_rule(create), placed, strict=strict)
    rebalance(replay, limit_s=None)  # `OwnRule` limits each call of the rule
    return replay.verdict


def _load_rule(create: Callable[[], object]) -> OwnRule | Ruling:
    """Returns the rule, or the ruling for all requests if there is no second instance."""
    try:
        return OwnRule(create())
    except UsageError as error:
        return Ruling(f"its second instance could not be created: {error.what}", decided=False)


class _Replay:
    """A strategy that gets the same requests as `strategy`, repeats its results, and judges them."""

    def __init__(self, strategy: object, rule: OwnRule | Ruling, placed: Topics, *, strict: bool) -> None:
        self._strict = strict
        self._elapsed_s = stopwatch()
        self._rule = rule
        self._placed = placed
        self._finished = FinishedPlan(placed)
        self.needs_config = needs_config(strategy)
        self.assign_all = None if getattr(strategy, "assign_all", None) is None else self._assign_all
        self.verdict = PlanVerdict()

    def assign(self, request: AssignmentRequest, draw: object) -> dict[int, tuple[int, ...]]:
        topic = request.topic
        numbers = range(request.first_partition, request.first_partition + request.partitions)
        placement = {number: self._placed[topic][number] for number in numbers}
        others = request.topics if isinstance(request.topics, LazyTopics) else LazyTopics(grouped=request.topics)
        ruling = self._judge(copy_request(replace(request, topics=others)), dict(placement))
        if were_topics_read(others) and not ruling.problem:
            finished = replace(request, topics=self._finished.without(topic, numbers))
            ruling = self._judge(copy_request(finished), dict(placement))
            if ruling.problem and ruling.decided:
                ruling = ruling._replace(problem=f"{ruling.problem} (with the other topics at their final places)")
        self.verdict.add(topic, ruling)
        return placement

    def _judge(self, request: AssignmentRequest, placement: dict[int, tuple[int, ...]]) -> Ruling:
        budget_s = scale_timeout(BUDGET_S + BUDGET_PER_REQUEST_S * self.verdict.requests)
        if not self._strict and self._elapsed_s() > budget_s:
            self._rule = _OUT_OF_TIME
        if isinstance(self._rule, Ruling):
            return self._rule
        (ruling,) = self._rule.apply([(request, placement)])
        return ruling

    def _assign_all(self, requests: Sequence[AssignmentRequest], draw: object) -> list[Any]:
        return [self.assign(request, draw) for request in requests]
