"""Generates episodes on a partition with records: up to three obstacles, and a burst of changes while they last.

The obstacles are a slow or cut replication link, a replica that misses the controller's requests, a delayed or lost
AlterPartition, an absent replica, and a fault at a crash point of the data plane. The changes move or stop the leader,
replace a replica, cut the power of several replicas, or replace the controller. They are a few milliseconds apart, or
far enough apart for each leader to get records.
"""

from dataclasses import dataclass

from kcontroller_chaos.admin import ElectPreferred, ElectUnclean, Reassign
from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.crash_points import log_uniform_us
from kcontroller_chaos.campaign.episode import Episode
from kcontroller_chaos.effects import ALL_PEERS
from kcontroller_chaos.faults._links import BOTH, FROM_NODE, TO_NODE
from pytest_kcontroller.model.cluster import TopicPartition

POWER_FAILURES = ("power_failure:lost", "power_failure:torn")
CRASHES = ("kill", "bounce", "bounce", *POWER_FAILURES)
STOPS = (*CRASHES, "restart", "restart", "graceful_stop", "session_expiry:server", "session_expiry:server", "pause")
ABSENCES = ("kill", "graceful_stop", "graceful_stop", "pause", "partition:zookeeper", "power_failure:lost")
LINK_FAULTS = (*["partition:data"] * 5, *["latency:data"] * 3, "bandwidth:data", "flap:data")
MISSED_REQUESTS = ("hold_request", "hold_request", "partition:control", "latency:control")
DATA_POINTS = {"append": 6, "acknowledgement": 4, "truncation": 1, "checkpoint": 3, "isr-change": 3}
"""The crash points, each with the largest N. The rarer the step, the smaller N."""
PACES_S = ((0.002, 0.05), (0.01, 0.8), (0.25, 0.9), (0.25, 0.9))
"""The ranges of the time between two changes. An episode uses one of them."""


@dataclass(slots=True)
class ReplicationEpisodes:
    """The episodes of one partition."""

    partition: TopicPartition
    replicas: tuple[int, ...] = ()
    """The planned replicas, leader first. Other actions and faults may have changed the real ones."""

    def generate(self, episode: Episode) -> None:
        draw = episode.draw
        if not self.replicas:
            count = min(len(episode.nodes), draw.choice((2, 3, 3, 3)))
            self.replicas = tuple(draw.sample(episode.nodes, count))
        self._elect(episode, self.replicas)
        episode.wait(0.05, 0.4)
        kinds = [*[self._impair_link] * 5, *[self._remove_replica] * 2, *[self._withhold_roles] * 2]
        kinds += [self._delay_isr_change, self._arm_crash_point, self._arm_crash_point]
        obstacles: list[Action | None] = []
        for add in dict.fromkeys(draw.sample(kinds, draw.randint(1, 4))):
            obstacles.append(add(episode))
            episode.wait(*draw.choice(((0.01, 0.5), (0.2, 1), (1, 3))))  # the last lets a follower leave the ISR
        since_us = episode.at_us
        pace_s = draw.choice(PACES_S)
        changes = [*[self._move_leader] * 9, *[self._stop_replica] * 4, self._replace_replica, self._disturb]
        only_moves = episode.chance(0.3)
        for _ in range(draw.randint(1, 5)):
            (self._move_leader if only_moves else draw.choice(changes))(episode)
            episode.wait(*pace_s)
        episode.end_obstacles(obstacles, since_us)

    def _any_replica(self, episode: Episode) -> str:
        return f"node:{episode.draw.choice(self.replicas)}"

    # --- obstacles

    def _impair_link(self, episode: Episode) -> Action | None:
        node, peer = episode.draw.sample(self.replicas, 2)
        return episode.fault(
            LINK_FAULTS,
            f"node:{node}",
            peer=peer if episode.chance(0.25) else ALL_PEERS,
            direction=episode.draw.choice((BOTH, BOTH, FROM_NODE, TO_NODE)),
            delay_ms=log_uniform_us(episode.draw, (0.03, 0.7)) // 1000,
        )

    def _remove_replica(self, episode: Episode) -> Action | None:
        return episode.fault(ABSENCES, self._any_replica(episode))

    def _withhold_roles(self, episode: Episode) -> Action | None:
        node = episode.draw.choice(self.replicas)
        if episode.chance(0.4):
            return episode.fault(("stall:sender",), "controller", broker=node)
        return episode.fault(MISSED_REQUESTS, f"node:{node}", request="LeaderAndIsr")

    def _delay_isr_change(self, episode: Episode) -> Action | None:
        return episode.fault(("hold_request", "drop_reply"), "controller", request="AlterPartition")

    def _arm_crash_point(self, episode: Episode) -> None:
        point = episode.draw.choice([*DATA_POINTS, "truncation", "isr-change"])
        count = episode.draw.randint(1, DATA_POINTS[point])
        episode.fault_at_point((*CRASHES, "pause", "session_expiry:server"), f"{point}:{count}", within_s=6)

    # --- changes

    def _move_leader(self, episode: Episode) -> None:
        leader = episode.draw.choice(self.replicas[1:])
        self._elect(episode, (leader, *(node for node in self.replicas if node != leader)))

    def _stop_replica(self, episode: Episode) -> None:
        episode.fault(STOPS, f"leader-of:{self.partition}" if episode.chance(0.7) else self._any_replica(episode))

    def _replace_replica(self, episode: Episode) -> None:
        """Removes a replica, adds one, or both. A removed one may return as an empty replica."""
        kept = episode.draw.sample(self.replicas, len(self.replicas) - 1)
        others = [node for node in episode.nodes if node not in kept]
        count = min(len(episode.nodes), episode.draw.choice((2, 3, 3)))
        self._reassign(episode, (*kept, *episode.draw.sample(others, count - len(kept))))

    def _disturb(self, episode: Episode) -> None:
        if episode.chance(0.4):
            for node in episode.draw.sample(self.replicas, episode.draw.randint(2, len(self.replicas))):
                episode.fault(POWER_FAILURES, f"node:{node}")
        elif episode.chance(0.5):
            episode.fault(("depose",), "controller")
        else:
            episode.admin(ElectUnclean(topic=self.partition.topic))

    def _elect(self, episode: Episode, replicas: tuple[int, ...]) -> None:
        self._reassign(episode, replicas)
        episode.wait(0.008, 0.02)  # a reordering takes a few round trips to ZooKeeper
        episode.admin(ElectPreferred(topic=self.partition.topic))

    def _reassign(self, episode: Episode, replicas: tuple[int, ...]) -> None:
        self.replicas = replicas
        topic = self.partition.topic
        number = self.partition.partition
        episode.admin(Reassign(topic=topic, partition=number, replicas=replicas, by_request=episode.chance(0.7)))
