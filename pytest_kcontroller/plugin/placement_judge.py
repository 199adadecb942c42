"""Checks each result of a chosen strategy against the contract's rules and its own. It changes no placement."""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import partial
from itertools import islice

from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model import placement_rules, policies, situations
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest
from pytest_kcontroller.model.exclusions import complete_exclusions, exclusions_of
from pytest_kcontroller.model.history import HistoryEvent, PluginBreach, PluginJudged, PluginRuleFailed
from pytest_kcontroller.model.placement_rules import Placement
from pytest_kcontroller.plugin.requests import copy_request, encode_request
from pytest_kcontroller.runtime.own_rule import OWN_RULE, OwnRule, has_own_rule
from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError, ContainedError, call_with_timeout
from pytest_kcontroller.utils.text import safe_repr

MAX_SHOWN = 12
"""How many partitions of a placement a breach shows."""
SEARCH_FACTOR = 10
"""The time limit of the search for unusable brokers, as a multiple of the strategy's."""


class PlacementJudge:
    """`strategy` is a second instance, whose `assign` the judge never calls. The methods yield the events to record."""

    def __init__(self, strategy: AssignmentStrategy) -> None:
        self._name = strategy.name
        self._waived = policies.declared_waivers(strategy, policies.STRATEGY_POLICIES)
        self._own_rule = OwnRule(strategy) if has_own_rule(strategy) else None

    def called(self, request: AssignmentRequest, rejection: Collection[str] = ()) -> HistoryEvent:
        """`rejection` has the further situations of a rejected request, which is no real choice."""
        counts = Counter([*situations.of_request(request), *rejection])
        has_choice = not rejection and len(request.brokers) > request.replication_factor
        return PluginJudged(
            plugin=self._name,
            reason=None,
            situations=dict(counts),
            with_choice=int(has_choice),
            situations_with_choice=dict(counts) if has_choice else {},
        )

    def rejected(self, request: AssignmentRequest, error: AssignmentError) -> Iterator[HistoryEvent]:
        problem = placement_rules.rejection_problem(request, error)
        if problem and policies.REJECTIONS not in self._waived:
            yield self._breach(policies.REJECTIONS, problem, request, f"AssignmentError: {safe_repr(error, str)}")

    def placed(
        self, request: AssignmentRequest, placement: Placement, returned: object, limit_s: float
    ) -> Iterator[HistoryEvent]:
        """`placement` is the validated form of what the strategy `returned` within `limit_s`."""
        result = _abridged(placement)
        if policies.SPREAD not in self._waived:
            problem, timeout_s = _check_spread(request, placement, returned, limit_s)
            if problem:
                yield replace(self._breach(policies.SPREAD, problem, request, result), timeout_s=timeout_s)

        if self._own_rule is not None:
            (ruling,) = self._own_rule.apply([(copy_request(request), dict(placement))])
            if not ruling.decided:
                yield PluginRuleFailed(
                    plugin=self._name,
                    reason=None,
                    topic=request.topic,
                    why=ruling.problem,
                    traceback=ruling.traceback,
                    input=encode_request(request),
                    timeout_s=ruling.timeout_s,
                )
            elif ruling.problem:
                yield self._breach(OWN_RULE, ruling.problem, request, result, ruling.traceback)

    def _breach(
        self, rule: str, why: str, request: AssignmentRequest, result: str, traceback: str = ""
    ) -> PluginBreach:
        return PluginBreach(
            plugin=self._name,
            reason=None,
            rule=rule,
            topic=request.topic,
            partition=None,
            why=why,
            result=result,
            traceback=traceback,
            input=encode_request(request),
        )


def _check_spread(
    request: AssignmentRequest, placement: Placement, returned: object, limit_s: float
) -> tuple[str | None, float]:
    """Returns the problem, and the limit that the search for an excuse exceeded, or 0. Only a finished one excuses."""
    problem = placement_rules.spread_problem(placement, request, exclusions_of(returned))
    if not problem:
        return problem, 0.0
    try:
        excluded = call_with_timeout(SEARCH_FACTOR * limit_s, partial(complete_exclusions, returned))
    except CallTimeoutError as timeout:
        problem += f", and finding out whether allows() permits one needs a higher plugin_limit_s: {timeout}"
        return problem, timeout.limit_s
    except ContainedError, SystemExit:  # as for any other exception of `allows`
        return problem, 0.0
    return placement_rules.spread_problem(placement, request, excluded), 0.0


def _abridged(placement: Placement) -> str:
    shown = repr(dict(islice(placement.items(), MAX_SHOWN)))
    return shown if len(placement) <= MAX_SHOWN else f"{shown} and {len(placement) - MAX_SHOWN} more partitions"
