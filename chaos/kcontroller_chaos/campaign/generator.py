"""Generates faults and admin actions from the seed. Times come from one random stream, and each action has its own.

docs/4-internals/scheduling.md (How actions are generated) has the rules. Episodes are built in replication_episodes.py and
operation_episodes.py.
"""

import math
import random  # noqa: TID251 - the type only; streams come from the runtime
from collections.abc import Sequence
from dataclasses import replace

from kcontroller_chaos.admin import ACTIONS, AdminAction, CreateTopic, Situation
from kcontroller_chaos.campaign.actions import FAULT, Action
from kcontroller_chaos.campaign.crash_points import (
    at_crash_point,
    fits_crash_point,
    follow_up,
    needs_controller,
    needs_recovery,
)
from kcontroller_chaos.campaign.episode import STREAM, Episode
from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.operation_episodes import generate_operation_episode
from kcontroller_chaos.campaign.replication_episodes import ReplicationEpisodes
from kcontroller_chaos.campaign.roles import with_fitting_target
from kcontroller_chaos.campaign.specs import GeneratorSpec
from kcontroller_chaos.catalogue.placement import WORKLOAD_FAULTS, default_target
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._replacing import replaces_builtin
from kcontroller_chaos.faults._requests import RequestFault, is_on_clients
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.probe.workload import Probe
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.workload_target import is_workload_target
from pytest_kcontroller.plugin.failures import INTERRUPTS
from pytest_kcontroller.runtime.loading import load_with_timeout
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.utils.text import safe_repr

DOWN = "kill"
"""The fault that keeps a node down for the whole run."""
PROVOKED_S = (0.001, 0.1)
"""The range of the delay between arming a crash point and the action that provokes it."""
PROVOKE_WITH_ADMIN = 0.7
"""The probability that the provoking action is an admin action, if any are configured, and not another fault."""
PROVOKE_AGAIN = 0.4
"""The probability that another action follows the provoking one, while the node may be frozen."""
WITH_RECORDS = 0.85
"""The share of episodes, and then of `leader` targets, that go to a partition with records, if there is one."""
QUIET_SHARE = 0.5
"""The share of seeds that go quiet, if `quiet_s` is set."""
MIN_US = 100
"""The lower bound of a random duration whose configured range starts at 0."""


def generate(campaign: Campaign, spec: GeneratorSpec, rng: NamedRng) -> list[Action]:
    """Returns the actions, with each follow-up after its fault. No fault is planned into `heal_before_end_s`."""
    times = rng.stream(STREAM)
    admin_share = len(spec.admin) / len((*spec.faults, *spec.admin))
    end_us = _us(campaign.duration_s - spec.heal_before_end_s)
    actions: list[Action] = []
    listed = spec
    if spec.swarm:
        if not (spec.episodes and _with_records(campaign)):  # replication needs its replicas
            actions += _permanent_kills(campaign, spec, end_us, times)
        spec = _swarm(spec, times)
    ids = campaign.cluster.ids
    spec = _with_existing_targets(spec, nodes=len(ids), down=len(actions))
    admin = _AdminGenerator(campaign, spec, up=len(ids) - len(actions))
    episodes = _EpisodeGenerator(campaign, listed, admin.situation, kills=actions)
    quiet_us = _us(spec.quiet_s)
    goes_quiet = 0 < quiet_us < end_us and times.random() < QUIET_SHARE
    quiet_from_us = times.randrange(end_us - quiet_us) if goes_quiet else end_us
    rare = False
    """Whether the last fault was part of an episode, had a crash point, or had a follow-up."""
    ends: list[int] = []
    """The end times of the active faults."""
    at_us = 0
    provoke = False
    while True:
        if rare and not provoke and quiet_from_us <= at_us < end_us:
            actions = [_prolonged(action, at_us, quiet_us, end_us) for action in actions]
            at_us += quiet_us
            quiet_from_us = end_us
        at_us += _between(times, PROVOKED_S if provoke else spec.every_s)
        ends = [end for end in ends if end > at_us]
        if len(ends) >= spec.max_concurrent and not provoke:
            at_us = sorted(ends)[-spec.max_concurrent]
            ends = [end for end in ends if end > at_us]
        if at_us > end_us:
            return [with_fitting_target(action, campaign.cluster.controller_ids) for action in actions]
        stream = f"{STREAM}-{len(actions)}"
        draw = rng.stream(stream)
        if spec.episodes and not provoke and draw.random() < spec.episodes:
            episode = episodes.draw(len(actions), at_us, end_us, draw)
            actions += episode.actions
            at_us = episode.at_us
            rare = True
            continue
        share = max(PROVOKE_WITH_ADMIN, admin_share) if provoke and spec.admin else admin_share
        if draw.random() < share and (admin_action := admin.draw(len(actions), draw)) is not None:
            actions.append(Action(id=f"drawn-{len(actions)}", definition=admin_action, stream=stream, at_us=at_us))
            provoke = provoke and draw.random() < PROVOKE_AGAIN
            continue
        chosen = draw.choice(spec.faults)
        kind = campaign.catalogue.named(chosen)
        at_point = not provoke and draw.random() < spec.crash_points and fits_crash_point(kind)
        action = _fault(campaign, spec, chosen, len(actions), stream, at_us, end_us, draw)
        action = at_crash_point(action, end_us, draw) if at_point else action
        provoke = at_point or (kind.may_miss and not provoke)
        ends.append(at_us + (action.within_us or 0) + (action.duration_us or 0))
        actions.append(action)
        actions += _follow_ups(campaign, spec, action, len(actions), end_us, rng)
        rare = at_point or actions[-1] is not action


def _prolonged(action: Action, at_us: int, by_us: int, end_us: int) -> Action:
    """Makes a fault that may be active at `at_us` last longer, but not beyond `end_us`."""
    if action.at_us is None or action.duration_us is None:
        return action
    planned_us = action.at_us + (action.within_us or 0) + action.duration_us
    extra_us = min(by_us, end_us - planned_us - action.pause_us) if planned_us > at_us else 0
    return replace(action, duration_us=action.duration_us + max(0, extra_us))


def _with_records(campaign: Campaign) -> list[TopicPartition]:
    """Returns the partitions of each producer or, without one, of each other client workload."""
    producers = [spec for spec in campaign.client_workloads if isinstance(spec.workload, Produce)]
    return [partition for spec in producers or campaign.client_workloads for partition in spec.partitions]


def _written_partitions(campaign: Campaign) -> list[TopicPartition]:
    """Returns the partitions that a workload is known to write. A `command` declares them only in `expect`."""
    written: list[TopicPartition] = []
    for spec in campaign.client_workloads:
        if isinstance(spec.workload, Produce | Probe):
            written += spec.partitions
        elif isinstance(spec.workload, Command):
            topics = [entry["topic"] for entry in spec.workload.expect if "topic" in entry]
            written += [partition for partition in spec.partitions if partition.topic in topics]
    return written


def _with_existing_targets(spec: GeneratorSpec, *, nodes: int, down: int) -> GeneratorSpec:
    """Replaces the targets that will seldom exist if `down` nodes stay down. A fault without a target is skipped."""
    missing = {"others": nodes - down < 2, "leader": 2 * down > nodes}
    return replace(spec, targets=tuple("random" if missing.get(target) else target for target in spec.targets))


def _follow_ups(
    campaign: Campaign, spec: GeneratorSpec, earlier: Action, first: int, end_us: int, rng: NamedRng
) -> list[Action]:
    """Returns a chain of faults, numbered from `first`. Each is meant to hit the recovery from the one before it."""
    names = [name for name in spec.faults if fits_crash_point(campaign.catalogue.named(name))]
    chain: list[Action] = []
    at_us = earlier.at_us or 0
    while names and spec.follow_ups:
        stream = f"{STREAM}-{first + len(chain)}"
        draw = rng.stream(f"{stream}/follow-up")
        recovers_us = at_us + earlier.after_us + (earlier.duration_us or 0)
        if recovers_us >= end_us or not needs_recovery(earlier) or draw.random() >= spec.follow_ups:
            break
        action = _fault(campaign, spec, draw.choice(names), first + len(chain), stream, recovers_us, end_us, draw)
        earlier = follow_up(
            earlier,
            replace(action, at_us=at_us),
            end_us,
            draw,
            crash_points=spec.crash_points > 0,
            session_timeout_ms=campaign.cluster.session_timeout_ms,
        )
        chain.append(earlier)
        at_us = recovers_us
    return chain


def no_fault_reason(campaign: Campaign, actions: Sequence[Action]) -> str:
    """Returns why the generator produced no fault for this seed, or "" if it did or the campaign has no generator."""
    generated = [action for action in actions if action.stream.startswith(STREAM)]
    if (spec := campaign.generator) is None or any(action.what == FAULT for action in generated):
        return ""
    if generated:
        return f"the generator produced no fault for this seed: all its {len(generated)} actions are admin actions"
    low, high = spec.every_s
    end_s = max(0, campaign.duration_s - spec.heal_before_end_s)
    return (
        f"the generator had no time for a fault: its first action comes {low:g} to {high:g} s after the start "
        f"(every_s), and none comes after {end_s:g} s "
        f"(duration_s = {campaign.duration_s:g} minus heal_before_end_s = {spec.heal_before_end_s:g})"
    )


def _swarm(spec: GeneratorSpec, draw: random.Random) -> GeneratorSpec:
    """Picks a random subset of the faults, targets and admin actions, and of the share of crash points.

    Seeds then differ in focus, and combinations of a few features come up (swarm testing: Groce et al., ISSTA 2012).
    """
    names = set(spec.faults)
    targets = sorted(set(spec.targets))
    actions = sorted(set(spec.admin))
    low = min(2, len(names))
    kept = _sample(spec.faults, draw.randint(low, max(low, len(names) // 2)), draw)
    spec = replace(
        spec,
        faults=tuple(name for name in spec.faults if name in kept),
        targets=tuple(draw.sample(targets, draw.randint(1, len(targets)))),
        crash_points=draw.uniform(0, spec.crash_points),
    )
    if spec.episodes:
        spec = replace(spec, episodes=draw.uniform(0, spec.episodes))
    if len(actions) < 2:
        return spec
    kept_actions = set(draw.sample(actions, draw.randint(1, len(actions))))
    return replace(spec, admin=tuple(name for name in spec.admin if name in kept_actions or name == CreateTopic.kind))


def _sample(names: Sequence[str], count: int, draw: random.Random) -> set[str]:
    """Returns `count` distinct names. A name that is listed twice has twice the weight."""
    return set(list(dict.fromkeys(draw.sample(sorted(names), len(names))))[:count])


def _permanent_kills(campaign: Campaign, spec: GeneratorSpec, end_us: int, draw: random.Random) -> list[Action]:
    """For half of the seeds, keeps some nodes down for the whole run, so that few replicas can take over."""
    nodes = campaign.cluster.nodes
    fault = campaign.catalogue.named(DOWN)
    if DOWN not in spec.faults or replaces_builtin(fault) or nodes == 1 or draw.random() < 0.5:
        return []
    up = math.floor(math.exp(draw.uniform(0, math.log(nodes))))  # log-uniform from 1 to nodes - 1
    down = draw.sample(campaign.cluster.ids, nodes - min(up, nodes - 1))
    return [
        Action(
            id=f"drawn-{number}",
            definition=fault(),
            stream=f"{STREAM}-{number}",
            target=f"node:{node}",
            at_us=0,
            duration_us=end_us,
            if_possible=True,
        )
        for number, node in enumerate(sorted(down))
    ]


class _AdminGenerator:
    """Generates admin actions, tracking the topics that earlier ones created and deleted."""

    def __init__(self, campaign: Campaign, spec: GeneratorSpec, *, up: int) -> None:
        self._kinds = spec.admin
        self.situation = Situation(
            number=0,
            nodes=len(campaign.cluster.ids),
            ids=campaign.cluster.ids,
            up=up,
            standing={topic.name: topic.partitions for topic in campaign.topics},
            with_clients=tuple(topic for workload in campaign.client_workloads for topic in workload.topics),
        )

    def draw(self, number: int, draw: random.Random) -> AdminAction | None:
        """Returns a random admin action, or None if no configured action is possible yet."""
        self.situation.number = number
        if not (possible := [kind for kind in self._kinds if ACTIONS[kind].possible(self.situation)]):
            return None
        action = ACTIONS[draw.choice(possible)].generate_random(self.situation, draw)
        self.situation.add(action)
        return action


class _EpisodeGenerator:
    """Generates episodes, tracking the replicas that earlier ones planned. `kills` keep nodes down for the whole run."""

    def __init__(self, campaign: Campaign, spec: GeneratorSpec, at: Situation, *, kills: Sequence[Action]) -> None:
        self._spec = spec
        self._situation = at
        down = [action.target for action in kills]
        self._nodes = [node for node in campaign.cluster.ids if f"node:{node}" not in down]
        kinds = [kind for kind in map(campaign.catalogue.named, spec.faults) if not replaces_builtin(kind)]
        if campaign.on_kafka and not campaign.cluster.controllers:  # episodes hold the requests between nodes
            kinds = [kind for kind in kinds if not issubclass(kind, RequestFault)]
        self._faults = {kind.kind if kind.mode is None else f"{kind.kind}:{kind.mode}": kind for kind in kinds}
        self._partitions = _with_records(campaign) if len(self._nodes) > 1 else []
        self._replication = {partition: ReplicationEpisodes(partition) for partition in self._partitions}

    def draw(self, number: int, at_us: int, end_us: int, draw: random.Random) -> Episode:
        episode = Episode(
            draw=draw,
            at_us=at_us,
            end_us=end_us,
            first=number,
            nodes=self._nodes,
            faults=self._faults,
            admin_kinds=self._spec.admin,
            situation=self._situation,
            crash_points=self._spec.crash_points > 0,
        )
        if self._partitions and draw.random() < WITH_RECORDS:
            self._replication[draw.choice(self._partitions)].generate(episode)
        else:
            generate_operation_episode(episode)
        return episode


def _fitting_targets(spec: GeneratorSpec, fault: type[Fault]) -> Sequence[str]:
    if fault in WORKLOAD_FAULTS:
        return spec.targets
    nodes = [target for target in spec.targets if not is_workload_target(target)]
    return nodes or ["random"]  # a swarm may have kept only workloads


def _fault(
    campaign: Campaign,
    spec: GeneratorSpec,
    name: str,
    number: int,
    stream: str,
    at_us: int,
    end_us: int,
    draw: random.Random,
) -> Action:
    target = draw.choice(_fitting_targets(spec, campaign.catalogue.named(name)))
    if target == "leader" and spec.episodes and (used := _with_records(campaign)) and draw.random() < WITH_RECORDS:
        target = f"leader-of:{draw.choice(used)}"
    elif target == "leader":
        topic = draw.choice(campaign.topics)
        target = f"leader-of:{topic.name}-{draw.randrange(topic.partitions)}"
    elif target == "rack":
        target = f"rack:{draw.choice(sorted(set(campaign.cluster.racks.values())))}"
    duration_us = min(_between(draw, spec.lasting_s), end_us - at_us)
    fault = _random_fault(campaign, name, draw)
    if fault.on_zookeeper or needs_controller(fault) or (is_on_clients(fault) and campaign.on_kafka):
        target = default_target(fault, on_kafka=campaign.on_kafka)
    elif is_on_clients(fault) and target.startswith("leader-of:"):
        written = _written_partitions(campaign)
        target = f"leader-of:{draw.choice(written)}" if written else "random"
    return Action(
        id=f"drawn-{number}",
        definition=fault,
        stream=stream,
        target=target,
        at_us=at_us,
        duration_us=duration_us,
        if_possible=True,
    )


def _random_fault(campaign: Campaign, name: str, draw: random.Random) -> Fault:
    """Calls `generate_random`, which may be plugin code. Raises UsageError if it fails."""
    kind = campaign.catalogue.named(name)
    if issubclass(kind, RequestFault) and campaign.on_kafka and not campaign.cluster.controllers:
        return kind.generate_for_kafka(draw)
    plugin = campaign.catalogue.kind(kind.kind).plugin
    try:
        fault = load_with_timeout(kind.__module__, lambda: kind.generate_random(draw))
    except INTERRUPTS:
        raise
    except BaseException as error:
        raise UsageError(
            f"the fault {name!r} of the plugin {plugin} cannot be generated: {safe_repr(error)}"
        ) from error
    if not isinstance(fault, kind):
        raise UsageError(
            f"the fault {name!r} of the plugin {plugin} cannot be generated: generate_random() returned {safe_repr(fault)}"
        )
    return fault


def _between(draw: random.Random, limits: tuple[float, float]) -> int:
    """Returns a log-uniform duration in microseconds."""
    min_us, max_us = (max(MIN_US, _us(limit)) for limit in limits)
    return round(math.exp(draw.uniform(math.log(min_us), math.log(max_us))))


def _us(seconds: float) -> int:
    return round(seconds * 1_000_000)
