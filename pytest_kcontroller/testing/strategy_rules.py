"""The rules of the strategy contract."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest
from pytest_kcontroller.model.cluster import as_tuple
from pytest_kcontroller.testing import strategy_cases
from pytest_kcontroller.testing.builders import assignment_request, seeded_draw
from pytest_kcontroller.testing.rules import COMMON_RULES, EXCEPTIONS, Case, Outcome, keywords
from pytest_kcontroller.testing.validation import assignment_rejection

if TYPE_CHECKING:
    from hypothesis.strategies import SearchStrategy

RULES = {
    EXCEPTIONS: "the strategy raises no exception other than AssignmentError",
    "rejections": "the strategy accepts every valid request, unless `may_reject` is set",
    "placement": "each partition of a new topic gets `replication_factor` different, registered brokers",
    "added-partitions": "so does each added partition, numbered from `first_partition`",
    "spread": f"in an empty cluster, a topic with {strategy_cases.MANY} partitions per broker uses every broker",
    "racks": "the replicas of a partition are in as many racks as possible",
    **COMMON_RULES,
}
BALANCE_RULES = {
    "leader-balance": "in an empty cluster, the brokers' numbers of preferred leaders differ by at most 1",
    "replica-balance": "in an empty cluster without racks, N partitions per broker give all brokers equally many replicas",
}


@dataclass(frozen=True, slots=True)
class StrategyRules:
    """Implements `Rules` for a strategy. AssignmentStrategyContract describes the fields."""

    rack_aware: bool | None = None
    balanced: bool = False
    may_reject: bool = False
    batch: int = 50

    @property
    def descriptions(self) -> Mapping[str, str]:
        waived = {"racks": self.rack_aware is False, "rejections": self.may_reject}
        rules = {**RULES, **BALANCE_RULES} if self.balanced else RULES
        return {rule: text for rule, text in rules.items() if not waived.get(rule)}

    def small_cases(self) -> Iterator[Case]:
        return strategy_cases.small_cases()

    def large_cases(self) -> SearchStrategy[Case]:
        return strategy_cases.large_cases()

    def build(self, case: Case) -> AssignmentRequest:
        return assignment_request(**_without(case, "seed"))

    def call(self, plugin: Any, case: Case, argument: AssignmentRequest) -> Outcome:
        result = plugin.assign(argument, seeded_draw(case.get("seed", 0)))
        if isinstance(result, Mapping):
            result = {key: as_tuple(result[key]) for key in sorted(result, key=lambda key: (len(str(key)), str(key)))}
        return Outcome(repr(result), result)

    def source(self, case: Case) -> str:
        request = f"assignment_request({keywords(_without(case, 'seed'))})"
        return f"strategy.assign({request}, seeded_draw({case.get('seed', 0)}))"

    def violations(
        self, case: Case, argument: AssignmentRequest, outcome: Outcome, call: Callable[[Case], Outcome]
    ) -> Iterator[tuple[str, str]]:
        request, result = argument, outcome.value
        if isinstance(outcome.error, AssignmentError):
            if not self.may_reject:
                yield "rejections", "the strategy rejected a request that passes Kafka's checks"
        elif outcome.error is not None:
            yield EXCEPTIONS, f"the strategy raised {type(outcome.error).__name__}"
        elif (rejection := assignment_rejection(result, request)) is not None:
            yield "added-partitions" if request.first_partition else "placement", rejection
        else:
            problem = _rack_problem(result, request)
            if problem and (_uses_racks(case, outcome, call) if self.rack_aware is None else self.rack_aware):
                yield "racks", problem
            if not request.first_partition and not any(broker.replicas for broker in request.brokers):
                yield from self._load_problems(result, request)

    def _load_problems(
        self, result: Mapping[int, tuple[int, ...]], request: AssignmentRequest
    ) -> Iterator[tuple[str, str]]:
        leaders = _counts(request, (replicas[0] for replicas in result.values()))
        held = _counts(request, (broker for replicas in result.values() for broker in replicas))
        rounds, rest = divmod(request.partitions, len(request.brokers))
        if rounds >= strategy_cases.MANY and (unused := [broker for broker in held if not held[broker]]):
            yield "spread", f"brokers {unused} get no replica"
        if self.balanced and max(leaders.values()) - min(leaders.values()) > 1:
            yield "leader-balance", f"the preferred leaders per broker are {leaders}"
        if self.balanced and not rest and request.brokers[0].rack is None and len(set(held.values())) > 1:
            yield "replica-balance", f"the replicas per broker are {held}"


def _without(case: Case, key: str) -> Case:
    return {name: value for name, value in case.items() if name != key}


def _counts(request: AssignmentRequest, brokers: Iterable[int]) -> dict[int, int]:
    counts = Counter(brokers)
    return {broker.id: counts[broker.id] for broker in request.brokers}


def _uses_racks(case: Case, outcome: Outcome, call: Callable[[Case], Outcome]) -> bool:
    """Whether the racks change the result. A result that changes by itself breaks another rule."""
    return call(_without(case, "racks")).text != outcome.text == call(case).text


def _rack_problem(result: Mapping[int, tuple[int, ...]], request: AssignmentRequest) -> str:
    racks = {broker.id: broker.rack for broker in request.brokers}
    possible = min(request.replication_factor, len(set(racks.values())))
    for partition, replicas in result.items():
        if (used := len({racks[broker] for broker in replicas})) < possible:
            return f"the replicas {list(replicas)} of partition {partition} use {used} of {possible} possible racks"
    return ""
