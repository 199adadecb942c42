"""Calls an assignment strategy to place the partitions of an existing cluster. No other strategy replaces its result."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import groupby

from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentError, AssignmentRequest, rejection_reason
from pytest_kcontroller.model.config_input import UNDECLARED, Config, config_input, needs_config
from pytest_kcontroller.model.exclusions import Exclusions, exclusions_of
from pytest_kcontroller.model.results import plain_placement
from pytest_kcontroller.model.succession import Succession
from pytest_kcontroller.plugin.plan_views import PlanViews
from pytest_kcontroller.plugin.requests import copy_request, encode_request
from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError, ContainedError, call_with_timeout
from pytest_kcontroller.runtime.tracebacks import at_failed_line, format_traceback
from pytest_kcontroller.utils.text import printable, safe_repr

Topics = Mapping[str, Sequence[tuple[int, ...]]]
"""Topic -> the replicas of each partition, preferred leader first."""
Sizes = Mapping[str, Mapping[int, int]]
"""Topic -> partition number -> bytes of one replica."""
OnResult = Callable[[AssignmentRequest, Mapping[int, tuple[int, ...]], Exclusions], None]


class StrategyFailedError(Exception):
    """The strategy rejected a request, raised an exception, timed out or returned an invalid result."""

    def __init__(self, message: str, frames: str = "", request: AssignmentRequest | None = None) -> None:
        super().__init__(message)
        self.details = frames.splitlines()
        """The lines of the strategy's traceback and, if it got a single request, its input."""
        if request is not None:
            self.details.append(f"input: {printable(encode_request(request))}")

    @property
    def timed_out(self) -> bool:
        return isinstance(self.__cause__, CallTimeoutError)


class BrokerLoads:
    """The replicas, preferred leaders and bytes of each broker. The bytes include its `fixed_bytes`."""

    def __init__(self, topics: Topics, sizes: Sizes, fixed_bytes: Mapping[int, int] | None = None) -> None:
        self.replicas: Counter[int] = Counter()
        self.leaders: Counter[int] = Counter()
        self.bytes: Counter[int] = Counter(fixed_bytes)
        self.succession = Succession()
        for topic, partitions in topics.items():
            self.add(dict(enumerate(partitions)), sizes.get(topic, {}))

    def add(self, partitions: Mapping[int, Sequence[int]], sizes: Mapping[int, int], *, sign: int = 1) -> None:
        """Counts partitions of one topic. With a `sign` of -1, subtracts them."""
        for number, replicas in partitions.items():
            self.leaders[replicas[0]] += sign
            self.succession.add(replicas, sign=sign)
            for broker in replicas:
                self.replicas[broker] += sign
                self.bytes[broker] += sign * sizes.get(number, 0)

    def broker(self, broker: int, rack: str | None) -> AssignableBroker:
        return AssignableBroker(broker, rack, self.replicas[broker], self.leaders[broker], self.bytes[broker])


def rebalance(
    strategy: AssignmentStrategy,
    topics: Topics,
    racks: Mapping[int, str | None],
    sizes: Sizes,
    draw: Callable[[int], int],
    *,
    limit_s: float | None,
    fixed_bytes: Mapping[int, int] | None = None,
    configs: Mapping[str, Config] | None = None,
    on_result: OnResult = lambda request, placement, excluded: None,
    track: Callable[[Sequence[AssignmentRequest]], Iterable[AssignmentRequest]] = iter,
) -> Topics:
    """Returns the new placement of `topics` on the brokers in `racks`. Raises StrategyFailedError.

    There is one request for each run of a topic's partitions with equally many replicas, in the order of the topics'
    names. `assign` gets one at a time, and sees its earlier results in `existing`, `topics` and the brokers' load. A
    strategy with the method `assign_all` gets all requests in one call instead. `limit_s` is the timeout of each call.
    `fixed_bytes` is each broker's load outside `topics`, which every request includes. `configs` maps a topic to its
    configs. `on_result` receives each request with its valid result and exclusions. `track` yields the requests for
    `assign`, and can thus show the progress.
    """
    placed = {topic: dict(enumerate(topics[topic])) for topic in sorted(topics)}
    fixed = BrokerLoads({}, {}, fixed_bytes)
    brokers = tuple(fixed.broker(broker, racks[broker]) for broker in sorted(racks))
    if needs_config(strategy):
        configs = {topic: config_input((configs or {}).get(topic)) for topic in placed}
    else:
        configs = dict.fromkeys(placed, UNDECLARED)
    requests = list(_requests(placed, brokers, sizes, configs))
    if (assign_all := getattr(strategy, "assign_all", None)) is not None:
        results = _call("", limit_s, lambda: list(map(_unpack, assign_all(list(map(copy_request, requests)), draw))))
        if len(results) != len(requests):
            raise StrategyFailedError(f"assign_all returned {len(results)} results for {len(requests)} requests")
        for request, (result, excluded) in zip(requests, results, strict=True):
            replicas = _validated(result, request)
            on_result(request, replicas, excluded)
            placed[request.topic].update(replicas)
    else:
        loads = BrokerLoads(topics, sizes, fixed_bytes)
        views = PlanViews(topics, placed, loads.succession)
        for request in track(requests):
            numbers = range(request.first_partition, request.first_partition + request.partitions)
            loads.add({number: request.existing[number] for number in numbers}, request.sizes, sign=-1)
            loaded_brokers = tuple(loads.broker(broker.id, broker.rack) for broker in brokers)
            with views.without(request.topic, numbers) as others:
                loaded = replace(request, brokers=loaded_brokers, topics=others)
                assign = partial(_assign, strategy, loaded, draw)
                result, excluded = _call(f"topic {request.topic!r}: ", limit_s, assign, loaded)
            replicas = _validated(result, loaded)
            on_result(request, replicas, excluded)
            loads.add(replicas, request.sizes)
            placed[request.topic].update(replicas)
    return {topic: tuple(partitions.values()) for topic, partitions in placed.items()}


def _requests(
    placed: Mapping[str, Mapping[int, tuple[int, ...]]],
    brokers: tuple[AssignableBroker, ...],
    sizes: Sizes,
    configs: Mapping[str, Config],
) -> Iterator[AssignmentRequest]:
    for topic, existing in placed.items():
        first = 0
        for factor, run in groupby(map(len, existing.values())):
            count = len(list(run))
            yield AssignmentRequest(
                brokers=brokers,
                partitions=count,
                replication_factor=factor,
                first_partition=first,
                topic=topic,
                existing=existing,
                sizes=sizes.get(topic, {}),
                config=configs[topic],
            )
            first += count


def _assign(
    strategy: AssignmentStrategy, request: AssignmentRequest, draw: Callable[[int], int]
) -> tuple[object, Exclusions]:
    return _unpack(strategy.assign(copy_request(request), draw))


def _unpack(result: object) -> tuple[object, Exclusions]:
    return plain_placement(result), exclusions_of(result)


def _validated(result: object, request: AssignmentRequest) -> dict[int, tuple[int, ...]]:
    if (problem := rejection_reason(result, request)) is not None:
        raise StrategyFailedError(f"topic {request.topic!r}: {problem}", request=request)
    assert isinstance(result, dict)
    return result


def _call[T](prefix: str, limit_s: float | None, call: Callable[[], T], request: AssignmentRequest | None = None) -> T:
    try:
        return call() if limit_s is None else call_with_timeout(limit_s, call)
    except CallTimeoutError as timeout:
        raise StrategyFailedError(f"{prefix}{timeout}", timeout.stack, request) from timeout
    except AssignmentError as rejection:
        raise StrategyFailedError(f"{prefix}the strategy rejected the request: {rejection}") from rejection
    except (Exception, SystemExit) as error:  # noqa: BLE001  # plugin code may raise anything
        raised = error.__cause__ or error if isinstance(error, ContainedError) else error
        what = f"the strategy raised {safe_repr(raised)}{at_failed_line(raised)}"
        raise StrategyFailedError(prefix + what, format_traceback(raised), request) from raised
