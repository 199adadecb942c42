"""The stretches in which no fault kept a part of a node from working."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from functools import cached_property, lru_cache

from kcontroller_chaos.analysis.faults import FaultPeriod
from kcontroller_chaos.analysis.health.impairments import Impairment, Part, fault_impairments
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Slowdown, Stretches
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, STEP_US, Traffic
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import ZkTxnLine
from pytest_kcontroller.model.history import RunConfig, RunTiming


class Health:
    """Says when the parts of each node could work.

    It needs only the events of faults, test actions and hold points, so it serves every kind of node and the audit.
    """

    def __init__(self, history: History, session_timeout_ms: int = 0) -> None:
        self.history = history
        self.session_timeout_ms = session_timeout_ms
        self._stalls = unstalled(history).slowdowns
        self._by_part = defaultdict[Part, list[Impairment]](list)
        for impairment in fault_impairments(history, session_timeout_ms * 1000):
            self._by_part[impairment.part].append(impairment)

    def impairments(self, *parts: Part, node: int | None = None, peer: int | None = None) -> list[Impairment]:
        """Returns those of this node, on its link to `peer`. Without a `node`, returns those of all nodes."""
        found = []
        for part in parts:
            for impairment in self._by_part[part]:
                if node is None or (impairment.node in (None, node) and impairment.peer in (None, peer)):
                    found.append(impairment)
        return found

    def working(self, impairments: Iterable[Impairment], traffic: Traffic, timeout_us: int = FOREVER) -> Stretches:
        """Returns when work that needs this `traffic` can proceed despite the impairments.

        A slow link is a slowdown, unless one round trip reaches `timeout_us`, at which its client drops the connection.
        """
        blocks: list[Block] = []
        slowdowns = list(self._stalls)
        for impairment in impairments:
            if impairment.delay is None:
                blocks.append(Block(impairment.start_us, impairment.end_us, impairment.cause))
                continue

            trip_bytes = traffic.message_bytes + traffic.bytes_per_partition * self.partitions
            trip_us = impairment.delay.round_trip_us(trip_bytes)
            end_us = min(FOREVER, impairment.end_us + trip_us)  # data in flight stays delayed
            if trip_us >= timeout_us:
                blocks.append(Block(impairment.start_us, end_us, impairment.cause))
            else:
                queued = bisect_left(self.txn_times, end_us) - bisect_left(self.txn_times, impairment.start_us)
                trips = traffic.round_trips + traffic.round_trips_per_transaction * queued
                slowdowns.append(Slowdown(impairment.start_us, end_us, trips * trip_us, impairment.cause))
        return Stretches(ALWAYS.spans, tuple(slowdowns)).blocked(blocks)

    def suspects(self, node: int, *parts: Part) -> Stretches:
        """Returns all time, with the faults that can explain a gap which the node's own events or its znodes show."""
        aftermath_us = AFTERMATH_TIMEOUTS * self.session_timeout_ms * 1000
        blocks = []
        for impairment in self.impairments(*parts, node=node):
            # A fault without effects, such as `depose`, acts at its injection. Its hold points have their own impairments.
            end_us = impairment.start_us if impairment.part is Part.TASKS else impairment.end_us
            blocks.append(Block(impairment.start_us, end_us, impairment.cause, aftermath_us))
        return Stretches(ALWAYS.spans, blocks=tuple(blocks))

    @cached_property
    def txn_times(self) -> list[int]:
        return [txn["t_us"] for txn in self.history.txns]

    @cached_property
    def partitions(self) -> int:
        """The number of partitions that were ever created."""
        return len(memo_of(self.history).fold(_add_created_states, self.history.txns, list[str], _add_created_states))


def _add_created_states(paths: list[str], txns: Iterable[ZkTxnLine]) -> None:
    for txn in txns:
        for op in txn.get("ops", ()):
            if op["type"].startswith("create") and op["path"].endswith("/state"):
                paths.append(op["path"])


def undisturbed(faults: Iterable[FaultPeriod]) -> Stretches:
    """Returns when none of the faults lasts, except those on clients alone.

    This is for work that may need any node or link.
    """
    return _undisturbed(tuple(faults))


@lru_cache(maxsize=64)  # the record checks ask at every partition state, mostly with the same faults
def _undisturbed(faults: tuple[FaultPeriod, ...]) -> Stretches:
    return ALWAYS.blocked(Block(*fault.possible, fault.name) for fault in faults if not fault.affects_only_clients)


def step_us(history: History) -> int:
    """Returns STEP_US times the KC_TIMEOUT_SCALE of the run."""
    return round(STEP_US * max((event["scale"] for event in history.of(RunConfig, RunTiming)), default=1))
