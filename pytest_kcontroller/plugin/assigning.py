"""Calls an assignment strategy, validates its result, and falls back to the built-in strategy."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.allows_results import collecting_allows
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest, check_request, rejection_reason
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.model.history import HistoryEvent, Record, StrategyBadAnswer, StrategyCalled
from pytest_kcontroller.model.results import plain_placement
from pytest_kcontroller.model.situations import PLACED_BY_DEFAULT, REJECTED
from pytest_kcontroller.plugin.placement_judge import PlacementJudge
from pytest_kcontroller.plugin.requests import copy_request, encode_request
from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError, call_with_timeout
from pytest_kcontroller.runtime.tracebacks import format_traceback
from pytest_kcontroller.utils.text import safe_repr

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


@dataclass(frozen=True, slots=True)
class _Placed:
    """`replicas` is the validated form of what the strategy `returned`."""

    replicas: dict[int, tuple[int, ...]]
    returned: object


@dataclass(frozen=True, slots=True)
class _Rejected:
    """`allows_results` has the situations of what the strategy's `allows` returned."""

    error: AssignmentError
    allows_results: set[str]


@dataclass(frozen=True, slots=True)
class _Failed:
    why: str
    traceback: str = ""
    timeout_s: float = 0.0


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
        judge = None if self._is_fallback(strategy) else self._judge
        outcome = self._call(strategy, request)

        if isinstance(outcome, _Rejected):
            outcome.error.by = strategy.name
            if judge is None:
                raise outcome.error
            return Assigned(self._place_rejected(request, outcome, judge, default), strategy.name)

        if judge is not None:
            self.record(judge.called(request))
        if isinstance(outcome, _Failed):
            return self._fall_back(request, outcome, strategy.name)
        if judge is not None:
            self._record_all(judge.placed(request, outcome.replicas, outcome.returned, self._limit_s))
        return Assigned(outcome.replicas, strategy.name)

    def _is_fallback(self, strategy: AssignmentStrategy) -> bool:
        return type(strategy) is type(self._fallback)

    def _call(self, strategy: AssignmentStrategy, request: AssignmentRequest) -> _Placed | _Rejected | _Failed:
        """Returns how the call ended. A call of the fallback is neither recorded nor timed."""
        is_fallback = self._is_fallback(strategy)
        given = copy_request(request)
        allows_results: set[str] = set()

        def call_strategy() -> _Placed | _Failed:
            with collecting_allows(allows_results):
                return self._assign_and_validate(strategy, given, request)

        if not is_fallback:
            self.record(StrategyCalled(plugin=strategy.name, topic=request.topic))
        try:
            if is_fallback:
                return self._assign_and_validate(self._fallback, given, request)
            return call_with_timeout(self._limit_s, call_strategy)
        except AssignmentError as error:
            return _Rejected(error, allows_results)
        except CallTimeoutError as timeout:
            self._strategy = self._fallback
            return _Failed(f"{timeout}; the strategy is disabled", timeout.stack, timeout.limit_s)
        except (Exception, SystemExit) as error:  # noqa: BLE001  # plugin code may raise anything
            why = f"the strategy raised {type(error).__name__}: {safe_repr(error, str)}"
            return _Failed(why, format_traceback(error))

    def _place_rejected(
        self, request: AssignmentRequest, rejected: _Rejected, judge: PlacementJudge, default: AssignmentStrategy | None
    ) -> dict[int, tuple[int, ...]]:
        """Raises the strategy's error if there is no default, or if the rejection breaks a rule."""
        situations = [REJECTED, *sorted(rejected.allows_results)]
        breaches = list(judge.rejected(request, rejected.error))
        if default is None or breaches:
            self._record_all([judge.called(request, situations), *breaches])
            raise rejected.error
        self.record(judge.called(request, [*situations, PLACED_BY_DEFAULT]))
        return self._place_with(default, request)

    def _fall_back(self, request: AssignmentRequest, failed: _Failed, name: str) -> Assigned:
        """Records the failure first, because the fallback or the write of the topic may still raise."""
        bad_answer = StrategyBadAnswer(
            plugin=name,
            topic=request.topic,
            why=failed.why,
            traceback=failed.traceback,
            input=encode_request(request),
            timeout_s=failed.timeout_s,
        )
        self.record(bad_answer)
        return Assigned(self._place_with(self._fallback, request), name, bad_answer)

    def _place_with(self, builtin: AssignmentStrategy, request: AssignmentRequest) -> dict[int, tuple[int, ...]]:
        outcome = self._assign_and_validate(builtin, copy_request(request), request)
        return outcome.replicas if isinstance(outcome, _Placed) else {}

    def _assign_and_validate(
        self, strategy: AssignmentStrategy, given: AssignmentRequest, request: AssignmentRequest
    ) -> _Placed | _Failed:
        """The strategy gets the copy `given`, so it cannot alter the check."""
        returned = strategy.assign(given, self._draw)
        result = plain_placement(returned)
        if (problem := rejection_reason(result, request)) is not None:
            return _Failed(problem)
        return _Placed(dict(sorted(result.items())), returned)

    def _record_all(self, events: Iterable[HistoryEvent]) -> None:
        for event in events:
            self.record(event)
