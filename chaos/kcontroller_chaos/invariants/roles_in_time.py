"""Every broker that a healthy controller can reach becomes the leader or a follower of its partitions in time.

Detects a LeaderAndIsr request that was lost or ignored, even if a later one repairs the replica.
"""

from collections.abc import Iterable, Iterator
from copy import deepcopy

from kcontroller_chaos.analysis.facts.partitions import Life, timelines
from kcontroller_chaos.analysis.health.cluster import ClusterHealth
from kcontroller_chaos.analysis.intervals import FOREVER, Span, Stretches
from kcontroller_chaos.analysis.judge import Obligation, is_prompt
from kcontroller_chaos.analysis.leftovers import leftovers
from kcontroller_chaos.checking import LIVENESS, node_of
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants._lag import NEVER, Step, lags
from kcontroller_chaos.invariants._timed import DeadlineInvariant
from pytest_kcontroller.model.history import BrokerBecomeFollower, BrokerBecomeLeader, BrokerStopReplica
from pytest_kcontroller.wire.errors import ErrorCode

_Views = dict[tuple[int | None, str, int], list[Step]]
"""Maps (node, topic, partition) to the roles that the node took. None is a deleted replica."""


class RolesInTime(DeadlineInvariant):
    name = "roles-in-time"
    kind = LIVENESS
    expected = "a reachable broker takes the role and leader epoch that ZooKeeper has for each of its replicas in time"
    source = "kafka.controller.ControllerBrokerRequestBatch (LeaderAndIsr to every live replica); KAFKA-7235"

    def obligations(self, history: History, model: ClusterHealth) -> Iterator[Obligation]:
        events = history.of(BrokerBecomeLeader, BrokerBecomeFollower, BrokerStopReplica)
        views = memo_of(history).fold(self.name, events, _Views, _add_views)
        met = memo_of(history).table(self.name, given=(model.bound_us, model.processes, deepcopy(model.brokers)))
        left = leftovers(history)
        able: dict[tuple[int, tuple[Span, ...]], Stretches] = {}

        def catch_ups(life: Life, node: int, taken: Iterable[Step]) -> Iterator[Obligation]:
            view: list[Step] = [(process.start_us, None) for process in model.processes[node]]
            view += taken
            seen = f"node {node} has {{view}} as the (leader, leader epoch) of {life.tp}, but ZooKeeper has {{truth}}"
            eligible = model.eligible_for(node, life.tp)
            key = (node, eligible.spans)
            if key not in able:
                able[key] = model.to_broker(node) & eligible
            catch_up = Obligation(NEVER, able[key], model.bound_us, seen, {"node": node, **life.witness})
            return lags(catch_up, _roles(model, life, node), view)

        for life in timelines(history).lives:
            snapshot = life.snapshot()
            for node in life.brokers:
                if node not in model.nodes or left.may_block(node, life.tp, life.phases[0].start_us):
                    continue
                replica = (node, *life.tp)
                taken = tuple(views.get(replica, ()))
                yield from met.get(replica, (snapshot, taken), catch_ups, life, node, taken, lasts=is_prompt)


def _roles(model: ClusterHealth, life: Life, node: int) -> list[Step]:
    """As in Kafka, a broker follows only a leader that is registered."""
    steps: list[Step] = []
    last_us = min(life.end_us, life.new_id_us)
    ends = [phase.start_us for phase in life.phases[1:]] + [FOREVER]
    for (start_us, assignment, state), end_us in zip(life.phases, ends, strict=True):
        steps.append((start_us, None))
        if state is None or node not in assignment.replicas:
            continue
        for tenure in model.brokers.get(state.leader, ()):
            since_us = max(start_us, tenure.start_us)
            until_us = min(end_us, tenure.end_us, last_us)
            if since_us < until_us:
                steps.append((since_us, (state.leader, state.leader_epoch)))
                steps.append((until_us, None))
    return steps


def _add_views(views: _Views, events: Iterable[Event]) -> None:
    for event in events:
        node = node_of(event)
        t_us = event["t_us"]
        for topic, columns in event["topics"].items():
            for at, number in enumerate(columns["partition"]):
                view = views.setdefault((node, topic, number), [])
                if event["kind"] != BrokerStopReplica.kind:
                    view.append((t_us, (columns["leader"][at], columns["leader_epoch"][at])))
                elif columns["delete"][at] and columns["refused"][at] == ErrorCode.NONE:
                    view.append((t_us, None))
