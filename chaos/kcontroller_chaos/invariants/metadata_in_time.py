"""Every broker that a healthy controller can reach learns of each change in time: controller, brokers and partitions.

Compares the controller, the live brokers, and each partition's leader, leader epoch, ISR and version after every update
(`broker.metadata`).
"""

from collections.abc import Iterable, Iterator
from functools import partial

from kcontroller_chaos.analysis.facts.partitions import Life, timelines
from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import FOREVER, Stretches
from kcontroller_chaos.analysis.judge import Obligation, is_prompt
from kcontroller_chaos.checking import LIVENESS, node_of
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import BrokerMetadataLine
from kcontroller_chaos.invariants._lag import NEVER, Step, lags
from kcontroller_chaos.invariants._timed import DeadlineInvariant
from pytest_kcontroller.model.history import BrokerMetadata

_STATE = "(leader, leader epoch, ISR, version)"
_NO_PARTITION = -1
_Views = dict[tuple[str, int], list[Step]]
"""Maps (topic, partition) to one node's views. The controller and the brokers have `_NO_PARTITION`."""


class MetadataInTime(DeadlineInvariant):
    name = "metadata-in-time"
    kind = LIVENESS
    expected = "a reachable broker's metadata catches up with each change in ZooKeeper in time"
    source = "kafka.controller.ControllerBrokerRequestBatch (UpdateMetadata to every live broker)"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        # The controller may skip a registration that another client wrote.
        own = [node for node in model.nodes if _wrote_own_registrations(model, node)]
        truths = {"controller": [(term.start_us, [term.node]) for term in model.terms], "brokers": _live(model, own)}
        add_views = partial(_add_views, nodes=own)
        lives = [(life, life.snapshot()) for life in timelines(history).lives]
        updates = _updates_by_node(history)
        for node in model.nodes:
            memo = memo_of(history)
            views = memo.fold((self.name, node), updates.get(node, []), _Views, add_views, given=own)
            able = model.to_broker(node)
            starts = [(process.start_us, None) for process in model.processes[node]]
            for what, truth in truths.items():
                seen = f"node {node} has {{view}} as the {what}, but ZooKeeper has {{truth}}"
                # A controller whose own broker has the wrong brokers has not handled the change itself.
                stalls = []
                if what == "brokers":
                    stalls = [(term.start_us, term.end_us) for term in model.terms if term.node == node]
                witness = {"node": node, "what": what}
                catch_up = Obligation(NEVER, able, model.bound_us, seen, witness, stalls=stalls, aspect="cluster")
                yield from lags(catch_up, truth, starts + views.get((what, _NO_PARTITION), []))

            met = memo.table((self.name, node), given=model.bound_us)
            for life, snapshot in lives:
                view = starts + views.get(life.tp, [])
                inputs = (snapshot, view)
                yield from met.get(life.tp, inputs, _catch_ups, model, able, node, life, view, lasts=is_prompt)


def _catch_ups(model: ClusterHealth, able: Stretches, node: int, life: Life, view: list[Step]) -> Iterator[Obligation]:
    seen = f"node {node} has {{view}} as the {_STATE} of {life.tp}, but ZooKeeper has {{truth}}"
    catch_up = Obligation(NEVER, able, model.bound_us, seen, {"node": node, **life.witness}, aspect="partition")
    return lags(catch_up, _states(life), view)


def _wrote_own_registrations(model: ClusterHealth, node: int) -> bool:
    return all(tenure.node == node and tenure.edited_us == FOREVER for tenure in model.brokers.get(node, ()))


def _live(model: ClusterHealth, nodes: list[int]) -> list[Step]:
    changes_us: set[int] = set()
    for node in nodes:
        for registration in model.registrations[node]:
            changes_us.update((registration.start_us, registration.end_us))

    steps: list[Step] = []
    for t_us in sorted(changes_us - {FOREVER}):
        live = [node for node in nodes if not model.absent(node).covers(t_us)]
        steps.append((t_us, live))
    return steps


def _states(life: Life) -> list[Step]:
    steps: list[Step] = [
        (start_us, (state.leader, state.leader_epoch, list(state.isr), state.partition_epoch))
        for start_us, _, state in life.phases
        if state is not None
    ]
    return [*steps, (life.end_us, None)]


def _updates_by_node(history: History) -> dict[int | None, list[BrokerMetadataLine]]:
    updates: dict[int | None, list[BrokerMetadataLine]] = {}
    for event in history.of(BrokerMetadata):
        updates.setdefault(node_of(event), []).append(event)
    return updates


def _add_views(views: _Views, updates: Iterable[BrokerMetadataLine], nodes: list[int]) -> None:
    for event in updates:
        t_us = event["t_us"]
        brokers = [broker for broker in event["brokers"] if broker in nodes]
        views.setdefault(("controller", _NO_PARTITION), []).append((t_us, [event["controller"]]))
        views.setdefault(("brokers", _NO_PARTITION), []).append((t_us, brokers))
        for topic, columns in event["topics"].items():
            rows = zip(*(columns[name] for name in BrokerMetadata.columns), strict=True)
            for number, leader, leader_epoch, isr, version in rows:
                state = (leader, leader_epoch, isr, version)
                views.setdefault((topic, number), []).append((t_us, state))
