"""Extracts faults, controller elections and recovery times from a finished history.

See docs/4-internals/figures.md (Recovery time).
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import inf
from typing import Any

from kcontroller_chaos.analysis.facts.changes import ControllerChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import Span
from kcontroller_chaos.checking import controller_id
from kcontroller_chaos.evaluation.documents import Election, FaultEntry, FaultSpan, Recovery
from kcontroller_chaos.evaluation.leader_changes import LeaderChange, leader_changes
from kcontroller_chaos.evaluation.recovery_waits import Waits, waited_us
from kcontroller_chaos.faults._requests import MAX_COUNT
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import ControllerFailover, FaultAsked, RunEnded
from pytest_kcontroller.model.workload_target import is_workload_target
from pytest_kcontroller.utils.secret_values import is_secret_option

SKIPPED = "skipped"
"""The status of an optional fault that found no target or never triggered. It counts as neither applied nor failed."""

_UNRESTRICTED = (None, "", 0, -1, "both", "all", MAX_COUNT)
"""The values that turn a parameter off, such as `peer = -1`. False equals 0."""

FaultKey = tuple[str, int | None]
"""Identifies a fault on one node: fault id and node id."""


@dataclass(slots=True)
class FaultRecord:
    """The progress of one fault on one node. `status` is the last step that was recorded."""

    id: str
    kind: str
    mode: str | None
    target: str | None
    node: int | None
    asked_us: int | None = None
    applied_us: int | None = None
    observed_us: int | None = None
    healed_us: int | None = None
    evidence: dict[str, Any] | None = None
    status: str = ""
    begun_us: int | None = None
    """Like `applied_us`, but kept if the armed fault is skipped later: `late_ephemerals` has ended a session by then."""
    parameters: Mapping[str, Any] = field(default_factory=dict)
    problems: list[tuple[str, str]] = field(default_factory=list)
    """Each step that failed or was skipped, with the reason."""

    def entry(self, state: list[str] | None) -> FaultEntry:
        return FaultEntry(
            id=self.id, kind=self.kind, mode=self.mode, target=self.target, node=self.node,
            asked_us=self.asked_us, applied_us=self.applied_us, observed_us=self.observed_us, healed_us=self.healed_us,
            evidence=self.evidence, status=self.status, why="; ".join(map(": ".join, self.problems)), state=state,
            parameters=[f"{name}={value}" for name, value in self.parameters.items() if _is_telling(name, value)],
        )  # fmt: skip


def _is_telling(name: str, value: object) -> bool:
    return name != "probe" and value not in _UNRESTRICTED and not is_secret_option(name, value)


def fault_records(history: History) -> list[FaultRecord]:
    """Returns one record per fault and node, in the order in which the faults were requested."""
    records: dict[FaultKey, FaultRecord] = {}
    for event in history.events:
        if not event["kind"].startswith("fault."):
            continue
        name = event["fault"]
        node = event.get("node")
        new = FaultRecord(name, event["fault_kind"], event.get("mode"), event.get("target"), node)
        record = records.setdefault((name, node), new)

        step = event["kind"].removeprefix("fault.")
        record.status = step
        if step in ("asked", "applied", "observed", "healed"):
            setattr(record, f"{step}_us", event["t_us"])
        if step == "applied":
            record.begun_us = event["t_us"]
        if step == "not-observed":
            record.observed_us = record.evidence = None  # a bypass withdraws an earlier observation
        if step == SKIPPED:
            record.applied_us = None  # at most it was armed
        if step == SKIPPED or step.startswith("not-"):
            record.problems.append((step, event.get("why", "")))
        record.parameters = event.get("parameters", record.parameters)
        record.evidence = event.get("evidence", record.evidence)
    return list(records.values())


def fault_failed(fault: FaultSpan) -> bool:
    """Whether any step of the fault failed. `status` cannot show this: a fault that was not observed is still healed."""
    return bool(fault["why"]) and fault["status"] != SKIPPED


def elections(history: History) -> list[Election]:
    """Returns the controller elections in ZooKeeper's log, each with the failover time that its winner recorded."""
    failovers = {}
    for event in history.of(ControllerFailover):
        node_name, _, _ = event["writer"].partition(".")
        failovers[event["epoch"], node_name] = event["t_us"]

    if history.is_kraft:  # its one controller is never replaced
        return []
    facts = facts_of(history)
    result: list[Election] = []
    for change in facts.changes:
        if not isinstance(change, ControllerChange):
            continue
        write = change.write
        epoch = facts.epochs.get(write.zxid)
        node = controller_id(write.data)
        if epoch is None or node is None:
            continue  # not an election, or a user's program wrote these znodes in another format
        result.append({
            "epoch": epoch, "node": node, "session": write.session, "zxid": write.zxid,
            "elected_us": write.t_us, "failover_us": failovers.get((epoch, f"node-{node}")),
        })  # fmt: skip
    return result


def recoveries(
    history: History, faults: Sequence[FaultRecord], elected: Sequence[Election], *, converged: bool
) -> list[Recovery]:
    """Returns one entry per observed fault on the cluster, ordered by the time of its effect.

    A new controller or partition leader is attributed to the fault effect that removed the former one. Recovery time counts
    from that effect. If the cluster `converged`, a fault that caused no election had nothing to recover from.
    """
    if history.is_kraft:  # its log does not say when a broker has taken its role
        return []
    faults = [fault for fault in faults if not is_workload_target(fault.target)]
    closes = {txn["session"]: txn for txn in history.txns if txn["type"] == "close-session"}
    effects = sorted(_effects(history, faults, closes))
    end_us = min((event["t_us"] for event in history.of(RunEnded)), default=inf)  # then the harness stops the nodes
    repairs = defaultdict[FaultKey, dict[_Effect, _Repairs]](dict)
    waits = Waits(history)

    def repairs_after(
        cause: Event, written_us: int, done_us: int, waited: Sequence[Span] = (), returned_us: int | None = None
    ) -> _Repairs:
        """Returns the repairs of the effect behind `cause`. If no fault caused it, they belong to no recovery.

        The repair needed a controller until `written_us`.
        """
        effect = _effect_behind(cause, effects) if cause["t_us"] <= end_us else None
        if effect is None:
            return _Repairs()
        # How long a node stays away is the campaign's choice.
        from_us = effect.t_us if returned_us is None else returned_us
        controller_waits = waits.for_controller(waits.controller_wait_start_us(from_us), written_us)
        effect = replace(effect, t_us=from_us + waited_us((*controller_waits, *waited), from_us, done_us))
        return repairs[effect.fault].setdefault(effect, _Repairs())

    for index, election in enumerate(elected):
        previous = elected[index - 1] if index > 0 else None
        cause = _election_cause(election, previous, closes)
        ends_us = (later["failover_us"] for later in elected[index:])  # a successor finishes an interrupted failover
        failover_us = next((t_us for t_us in ends_us if t_us is not None), None)
        done_us = failover_us or 0  # no wait is deducted from a failover that never finished
        repairs_after(cause, done_us, done_us).failovers_us.append(failover_us)

    for change in leader_changes(history, waits):
        done_us = change.answered_us or change.published_us
        repairs_after(change.cause, change.published_us, done_us, change.waits, change.returned_us).leaders.append(
            change
        )

    observed = [fault for fault in faults if fault.begun_us is not None and fault.observed_us is not None]
    return [
        _recovery(fault, repairs[fault.id, fault.node], converged=converged)
        for fault in sorted(observed, key=_effect_us)
    ]


def elapsed_us(entry: Recovery) -> int:
    """Returns the time until the last step of a recovery that was seen. If its end was not seen, it took longer."""
    steps_us = (entry["effect_us"], entry["controller_us"], entry["published_us"], entry["answered_us"])
    return max(t_us for t_us in steps_us if t_us is not None) - entry["effect_us"]


@dataclass(frozen=True, slots=True, order=True)
class _Effect:
    """One effect of a fault: the transaction `zxid`, or an injection `after` it. Ties sort in the order of the requests."""

    zxid: int
    after: bool
    request_seq: int
    t_us: int
    fault: FaultKey = field(compare=False)


@dataclass(slots=True)
class _Repairs:
    """The elections that one effect caused."""

    failovers_us: list[int | None] = field(default_factory=list)
    leaders: list[LeaderChange] = field(default_factory=list)

    @property
    def finished(self) -> bool:
        return None not in self.failovers_us and all(change.answered_us is not None for change in self.leaders)


def _recovery(fault: FaultRecord, repairs: Mapping[_Effect, _Repairs], *, converged: bool) -> Recovery:
    """Returns the longest recovery from any of the fault's effects. A `bounce`, for example, has several."""

    def entry(effect_us: int, caused: _Repairs) -> Recovery:
        return Recovery(
            fault=fault.id, kind=fault.kind, mode=fault.mode, start_us=fault.observed_us, effect_us=effect_us,
            controller_us=_latest(caused.failovers_us),
            published_us=_latest(change.published_us for change in caused.leaders),
            answered_us=_latest(change.answered_us for change in caused.leaders), recovered="no", recovery_us=None,
        )  # fmt: skip

    entries = [entry(effect.t_us, caused) for effect, caused in repairs.items()]
    longest = max(entries, key=elapsed_us, default=entry(_effect_us(fault), _Repairs()))
    if not repairs:
        longest["recovered"] = "nothing to recover" if converged else "no"
    elif all(caused.finished for caused in repairs.values()):
        longest["recovered"] = "yes"
        longest["recovery_us"] = elapsed_us(longest)
    return longest


def _latest(times_us: Iterable[int | None]) -> int | None:
    return max((t_us for t_us in times_us if t_us is not None), default=None)


def _effects(history: History, faults: Sequence[FaultRecord], closes: Mapping[str, Event]) -> Iterator[_Effect]:
    """Yields each fault's effects: its injection, the transaction in its evidence, and the ends of its nodes' sessions."""
    requests = {(event["fault"], event.get("node")): event for event in history.of(FaultAsked) if "zxid" in event}
    nodes = facts_of(history).nodes
    txns = facts_of(history).txns
    for fault in faults:
        key = (fault.id, fault.node)
        request = requests.get(key)
        if fault.begun_us is None or request is None:
            continue

        seq = int(request["seq"])
        zxid = (fault.evidence or {}).get("zxid")
        injected_us = _effect_us(fault) if zxid is None else fault.begun_us
        yield _Effect(int(request["zxid"]), after=True, request_seq=seq, t_us=injected_us, fault=key)

        caused: list[Event] = [txns[zxid]] if isinstance(zxid, int) and zxid in txns else []
        for session, txn in closes.items():
            active = fault.healed_us is not None and txn["t_us"] <= fault.healed_us
            if session in request["sessions"] or (active and nodes.get(session) in request.get("nodes", ())):
                caused.append(txn)
        for txn in caused:
            if txn["zxid"] > request["zxid"]:
                yield _Effect(txn["zxid"], after=False, request_seq=seq, t_us=txn["t_us"], fault=key)


def _election_cause(election: Election, previous: Election | None, closes: Mapping[str, Event]) -> Event:
    """Returns the end of the previous controller's session if it came first, or else the election itself."""
    close = closes.get(previous["session"]) if previous else None
    if close and close["zxid"] < election["zxid"]:
        return close
    return {"type": "election", "zxid": election["zxid"], "t_us": election["elected_us"]}


def _effect_behind(cause: Event, effects: Sequence[_Effect]) -> _Effect | None:
    """Returns the latest effect up to the transaction `cause`, or None if no fault preceded it."""
    index = bisect_left(effects, (cause["zxid"], True), key=lambda effect: (effect.zxid, effect.after))
    if not index:
        return None
    effect = effects[index - 1]
    if cause["type"] == "close-session":  # even if the fault did not target this session, as with a ZooKeeper outage
        return replace(effect, zxid=cause["zxid"], after=False, t_us=cause["t_us"])
    return effect


def _effect_us(fault: FaultRecord) -> int:
    """Returns the time in the fault's evidence or, if there is none, the time at which the fault was applied."""
    t_us = (fault.evidence or {}).get("t_us")
    return int(t_us) if isinstance(t_us, int) else fault.begun_us or 0
