"""Calls an assignment strategy, validates its result, and falls back to the built-in strategy."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.allows_results import collecting_allows
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest, check_request, rejection_reason
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.model.history import HistoryEvent, Record, StrategyBadAnswer, StrategyCalled
from pytest_kcontroller.model.results import plain_placement
from pytest_kcontroller.model.situations import PLACED_BY_DEFAULT, REJECTED
from pytest_kcontroller.model.text import safe_repr
from pytest_kcontroller.plugin.placement_judge import PlacementJudge
from pytest_kcontroller.plugin.requests import copy_request, encode_request
from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError, call_with_timeout
from pytest_kcontroller.runtime.tracebacks import format_traceback

DEFAULT_STRATEGY = "striped"
"""The default unless every broker has a rack, and the fallback when the chosen strategy fails."""


@dataclass(frozen=True, slots=True)
class Assigned:
    """The replicas of each partition."""

    replicas: dict[int, tuple[int, ...]]
    by: str
    """The name of the strategy that was chosen."""
    bad_answer: StrategyBadAnswer | None = None
    """The recorded failure of the chosen strategy, if the fallback placed the replicas."""


class Assigner:
    """Runs an assignment strategy, which may come from a plugin.

    An AssignmentError rejects the request. After any other exception or an invalid result, `fallback` is used. After a
    timeout (`limit_s`, wall-clock time), `fallback` is also used for all later requests. `judge` checks the calls of
    any other strategy than the fallback.
    """

    def __init__(
        self,
        strategy: AssignmentStrategy,
        fallback: AssignmentStrategy,
        draw: Callable[[int], int],
        *,
        limit_s: float,
        judge: PlacementJudge | None = None,
    ) -> None:
        self._strategy = strategy
        self._fallback = fallback
        self._draw = draw
        self._limit_s = limit_s
        self._judge = judge
        self.needs_config = needs_config(strategy)
        """Whether a request must have the topic's configs. Otherwise its `config` must be `UNDECLARED`."""
        self.record: Record = lambda event: None
        """Receives the events on each call of a strategy other than the fallback."""

    def assign(self, request: AssignmentRequest, default: AssignmentStrategy | None = None) -> Assigned:
        """Assigns the replicas. Raises AssignmentError if Kafka's checks or the strategy reject the request.

        With a `default`, that strategy places a request which the chosen one rejects without breaking a rule.
        """
        check_request(request)
        strategy = self._strategy
        is_fallback = type(strategy) is type(self._fallback)
        judge = None if is_fallback else self._judge
        given = copy_request(request)
        replicas: dict[int, tuple[int, ...]] = {}
        returned: object = None
        problem = None
        traceback = ""
        allows_results: set[str] = set()

        def call_strategy() -> tuple[dict[int, tuple[int, ...]], object, str | None]:
            with collecting_allows(allows_results):
                return self._assign_and_validate(strategy, given, request)

        if not is_fallback:
            self.record(StrategyCalled(plugin=strategy.name, topic=request.topic))
        try:
            if is_fallback:
                replicas, returned, problem = self._assign_and_validate(self._fallback, given, request)
            else:
                replicas, returned, problem = call_with_timeout(self._limit_s, call_strategy)
        except AssignmentError as rejection:
            rejection.by = strategy.name
            if judge is None:
                raise
            situations = [REJECTED, *sorted(allows_results)]
            breaches = list(judge.rejected(request, rejection))
            if default is None or breaches:
                self._record_all([judge.called(request, situations), *breaches])
                raise
            self.record(judge.called(request, [*situations, PLACED_BY_DEFAULT]))
            replicas, _, _ = self._assign_and_validate(default, copy_request(request), request)
            return Assigned(replicas, strategy.name)
        except CallTimeoutError as timeout:
            problem = f"{timeout}; the strategy is disabled"
            self._strategy = self._fallback
            traceback = timeout.stack
        except (Exception, SystemExit) as error:  # noqa: BLE001  # plugin code may raise anything
            problem = f"the strategy raised {type(error).__name__}: {safe_repr(error, str)}"
            traceback = format_traceback(error)
        if judge is not None:
            self.record(judge.called(request))
        if problem is None:
            if judge is not None:
                self._record_all(judge.placed(request, replicas, returned, self._limit_s))
            return Assigned(replicas, strategy.name)

        # The failure is recorded first, because the fallback or the write of the topic may still raise.
        failure = StrategyBadAnswer(
            plugin=strategy.name, topic=request.topic, why=problem, traceback=traceback, input=encode_request(request)
        )
        self.record(failure)
        replicas, _, _ = self._assign_and_validate(self._fallback, copy_request(request), request)
        return Assigned(replicas, strategy.name, failure)

    def _record_all(self, events: Iterable[HistoryEvent]) -> None:
        for event in events:
            self.record(event)

    def _assign_and_validate(
        self, strategy: AssignmentStrategy, given: AssignmentRequest, request: AssignmentRequest
    ) -> tuple[dict[int, tuple[int, ...]], object, str | None]:
        """Returns (replicas, raw result, error). The strategy gets the copy `given`, so it cannot alter the check."""
        returned = strategy.assign(given, self._draw)
        result = plain_placement(returned)
        if (problem := rejection_reason(result, request)) is not None:
            return {}, returned, problem
        return dict(sorted(result.items())), returned, None
