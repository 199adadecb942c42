"""Generates episodes on a new topic: an admin operation meets an obstacle, and is disturbed while it is unfinished.

The obstacle is a node that is down, a hold point before one of the operation's writes, or a delayed controller request.
Meanwhile the controller changes, the topic's leader stops, and the operation is cancelled or replaced by another.
"""

from dataclasses import dataclass

from kcontroller_chaos.admin import AddPartitions, CancelReassignment, CreateTopic, DeleteTopic, Reassign
from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.episode import Episode
from pytest_kcontroller.runtime import holds

DOWN = ("graceful_stop", "graceful_stop", "graceful_stop", "kill")
STOPS = (*DOWN, "restart", "bounce", "session_expiry:server")
FAILOVERS = (*["depose"] * 4, *["session_expiry:server"] * 2, "restart")
INTERRUPTIONS = (*["reset:zookeeper"] * 4, "session_expiry:server", "bounce", "depose")
"""The faults that hit a failover at one of its writes."""
PACES_S = ((0.005, 0.2), (0.1, 0.6), (0.2, 0.8))
"""The ranges of the time between two disturbances. An episode uses one of them."""
MAX_REPLICAS = 3


def generate_operation_episode(episode: Episode) -> None:
    _Operation(episode, f"drawn-{episode.number}", episode.draw.choice(episode.nodes)).generate()


@dataclass(slots=True)
class _Operation:
    episode: Episode
    topic: str
    slow: int
    """The node that is down or gets no requests. Reassignments mostly include it, so that they wait for it."""

    def generate(self) -> None:
        episode = self.episode
        draw = self.episode.draw
        self._create()
        episode.wait(0.05, 0.2)
        deletes = episode.chance(0.45)
        start = self._delete if deletes else self._reassign
        if episode.chance(0.6 if deletes else 0.15):
            writes = (holds.BEFORE_TOPIC_DELETE, holds.BEFORE_MARKER_DELETE) if deletes else holds.POINTS[:2]
            old, successor = self._hold_controllers(draw.choice(writes))
            start()
            episode.wait(0.08, 0.3)
            episode.fault(("depose",), "controller")
            for action in (old, successor):  # the replaced controller continues first
                episode.wait(0.05, 0.4)
                if action is not None:
                    episode.change(action, duration_us=min(episode.at_us, episode.end_us) - (action.at_us or 0))
            return
        obstacle = self._obstruct("StopReplica" if deletes else draw.choice(("LeaderAndIsr", "AlterPartition")))
        start()
        since_us = episode.at_us
        pace_s = draw.choice(PACES_S)
        disturbances = [*[self._fail_over] * 4, *[self._amend] * 4, *[self._stop_leader] * 2]
        for _ in range(draw.randint(2, 7)):
            episode.wait(*pace_s)
            draw.choice(disturbances)()
        episode.wait(*pace_s)
        episode.end_obstacles([obstacle], since_us)

    def _hold_controllers(self, point: str) -> list[Action | None]:
        actions = [self.episode.fault(("hold",), target, point=point) for target in ("controller", "others")]
        self.episode.wait(0.01, 0.05)
        return actions

    def _obstruct(self, request: str) -> Action | None:
        episode = self.episode
        if episode.chance(0.7):
            action = episode.fault(DOWN, f"node:{self.slow}")
        elif request != "AlterPartition" and episode.chance(0.5):
            action = episode.fault(("stall:sender",), "controller", broker=self.slow)
        else:
            target = "controller" if request == "AlterPartition" else f"node:{self.slow}"
            action = episode.fault(("hold_request",), target, request=request)
        episode.wait(0.05, 0.3)
        return action

    def _create(self) -> None:
        draw = self.episode.draw
        most = min(MAX_REPLICAS, len(self.episode.nodes))
        count = draw.randint(1, 3)
        factor = min(most, draw.choice((1, 1, 2, 3)))
        has_id = self.episode.chance(0.8)
        self.episode.admin(CreateTopic(topic=self.topic, partitions=count, replication_factor=factor, topic_id=has_id))

    def _delete(self) -> None:
        self.episode.admin(DeleteTopic(topic=self.topic))

    def _reassign(self) -> None:
        episode = self.episode
        draw = self.episode.draw
        replicas = draw.sample(episode.nodes, min(len(episode.nodes), draw.choice((1, 2, 2, 3, 3))))
        if self.slow not in replicas and episode.chance(0.8):
            replicas[draw.randrange(len(replicas))] = self.slow
        whole = episode.chance(0.7)
        by_request = episode.chance(0.5)
        episode.admin(Reassign(topic=self.topic, whole_topic=whole, replicas=tuple(replicas), by_request=by_request))

    def _amend(self) -> None:
        episode = self.episode
        if self.topic not in episode.situation.topics:
            episode.draw.choice((self._create, self._create, self._reassign))()
        elif episode.chance(0.55):
            episode.admin(CancelReassignment(topic=self.topic, whole_topic=True, by_request=episode.chance(0.5)))
        elif episode.chance(0.2):
            episode.admin(AddPartitions(topic=self.topic, partitions=1))
        else:
            episode.draw.choice((self._reassign, self._reassign, self._delete))()

    def _fail_over(self) -> None:
        episode = self.episode
        if episode.chance(0.35):
            point = episode.draw.choice(("written", "written", "write"))
            episode.fault_at_point(INTERRUPTIONS, f"{point}:{episode.draw.choice((1, 1, 1, 2, 3))}", within_s=1)
            episode.wait(0.001, 0.002)
        episode.fault(FAILOVERS, "controller")

    def _stop_leader(self) -> None:
        self.episode.fault(STOPS, f"leader-of:{self.topic}-0")
