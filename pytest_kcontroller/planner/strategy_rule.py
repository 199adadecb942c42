"""Applies a strategy's own rule to a finished plan, which the rule therefore cannot change.

A request has the later topics at their old places, so a rule that reads them is applied again in the finished layout.
A rule about the best choice at the time can rightly fail there, so only the user can say whether that result counts.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.cluster_view import LazyTopics, were_topics_read
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.planner.own_rule import PlanVerdict
from pytest_kcontroller.planner.progress import Progress
from pytest_kcontroller.plugin.plan_views import FinishedPlan
from pytest_kcontroller.plugin.rebalancing import Topics
from pytest_kcontroller.plugin.requests import copy_request
from pytest_kcontroller.runtime.own_rule import OwnRule, Ruling


class _RequestKey(NamedTuple):
    topic: str
    first_partition: int


@dataclass
class StrategyRule:
    """The rule of `strategy`, for the plan `placed`.

    `create` makes another instance for each pass, because a rule may keep state. `rebalance` takes a strategy and
    `limit_s`, and produced `placed`. It builds the requests again, because keeping them could take quadratic memory.
    """

    strategy: object
    create: Callable[[], object]
    rebalance: Callable[..., Topics]
    placed: Topics
    progress: Progress

    def judge(self, *, strict_layout: bool) -> tuple[PlanVerdict, PlanVerdict]:
        """Returns the verdict on each choice as it was made, and that on the passed ones in the finished layout.

        Without `strict_layout`, the second is empty.
        """
        rulings, readers = self._apply_to_requests()
        passed_readers = {key for key in readers if not rulings[key].problem}
        finished = self._apply_in_finished_layout(passed_readers) if strict_layout else {}
        return _verdict_of(rulings), _verdict_of(finished)

    def _apply_to_requests(self) -> tuple[dict[_RequestKey, Ruling], set[_RequestKey]]:
        """Returns the rulings on the requests as the strategy got them, and the requests whose topics the rule read."""
        rule = self._load_rule()
        rulings = {}
        readers = set()

        def visit(request: AssignmentRequest) -> None:
            others = request.topics if isinstance(request.topics, LazyTopics) else LazyTopics(grouped=request.topics)
            rulings[_key_of(request)] = self._apply(rule, replace(request, topics=others))
            if were_topics_read(others):
                readers.add(_key_of(request))

        self._replay(visit, "checking the choices")
        return rulings, readers

    def _apply_in_finished_layout(self, keys: Collection[_RequestKey]) -> dict[_RequestKey, Ruling]:
        """Returns the rulings on these requests, with every other partition at its final place."""
        if not keys:
            return {}
        rule = self._load_rule()
        views = FinishedPlan(self.placed)
        rulings = {}

        def visit(request: AssignmentRequest) -> None:
            if _key_of(request) in keys:
                others = views.without(request.topic, _numbers(request))
                rulings[_key_of(request)] = self._apply(rule, replace(request, topics=others))

        self._replay(visit, "checking the finished layout")
        return rulings

    def _load_rule(self) -> OwnRule | Ruling:
        """Returns the rule, or the ruling for all requests if there is no further instance."""
        try:
            return OwnRule(self.create())
        except UsageError as error:
            return Ruling(f"its second instance could not be created: {error.what}", decided=False)

    def _replay(self, visit: Callable[[AssignmentRequest], None], stage: str) -> None:
        replay = _Replay(self.strategy, self.placed, visit)
        self.rebalance(replay, limit_s=None, track=partial(self.progress.track, stage))  # `OwnRule` limits each call

    def _apply(self, rule: OwnRule | Ruling, request: AssignmentRequest) -> Ruling:
        if isinstance(rule, Ruling):
            return rule
        (ruling,) = rule.apply([(copy_request(request), _placement(request, self.placed))])
        return ruling


class _Replay:
    """A strategy that gets the same requests as `strategy`, passes each to `visit`, and repeats its results."""

    def __init__(self, strategy: object, placed: Topics, visit: Callable[[AssignmentRequest], None]) -> None:
        self._placed = placed
        self._visit = visit
        self.needs_config = needs_config(strategy)
        self.assign_all = None if getattr(strategy, "assign_all", None) is None else self._assign_all

    def assign(self, request: AssignmentRequest, draw: object) -> dict[int, tuple[int, ...]]:
        self._visit(request)
        return _placement(request, self._placed)

    def _assign_all(self, requests: Sequence[AssignmentRequest], draw: object) -> list[Any]:
        return [self.assign(request, draw) for request in requests]


def _key_of(request: AssignmentRequest) -> _RequestKey:
    return _RequestKey(request.topic, request.first_partition)


def _numbers(request: AssignmentRequest) -> range:
    return range(request.first_partition, request.first_partition + request.partitions)


def _placement(request: AssignmentRequest, layout: Topics) -> dict[int, tuple[int, ...]]:
    return {number: tuple(layout[request.topic][number]) for number in _numbers(request)}


def _verdict_of(rulings: dict[_RequestKey, Ruling]) -> PlanVerdict:
    verdict = PlanVerdict()
    for key, ruling in rulings.items():
        verdict.add(key.topic, ruling)
    return verdict
