"""Reads the cluster that `kcontroller rebalance` plans for, and checks its files and options against each other."""

import argparse
import math
import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from kcontroller_chaos.layouts.layout import Layout, read_layout
from pytest_kcontroller.cli.placement.brokers import Racks, combine_brokers, parse_racks
from pytest_kcontroller.cli.placement.log_dirs import read_log_dirs
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.planner.live_brokers import LiveBrokers, find_in_sync
from pytest_kcontroller.plugin.rebalancing import Sizes, Topics
from pytest_kcontroller.utils.wording import abridge

_MAX_NAMED = 5


@dataclass(frozen=True, slots=True)
class ClusterInput:
    layout: Layout
    brokers: Sequence[int]
    """The brokers that the plan may use."""
    racks: Mapping[int, str]
    live: LiveBrokers
    unreachable: Collection[int]
    """The brokers for which kafka-broker-api-versions printed an error."""
    sizes: Sizes
    fixed_bytes: Mapping[int, int]
    """Each broker's bytes outside the layout."""
    notes: Sequence[str]

    @property
    def controller(self) -> int:
        """The controller that the layout names, or else the lowest id that is not known to be down.

        A selector may look up the controller's rack, so a controller that is not among `brokers` does not count.
        """
        if self.layout.controller is not None and self.layout.controller in self.brokers:
            return self.layout.controller
        return min({*self.brokers}.difference(self.live.down(self.brokers)) or self.brokers)


def read_cluster(args: argparse.Namespace) -> ClusterInput:
    """Returns the layout, with `--brokers`, `--racks` and `--log-dirs`. Raises UsageError."""
    layout = read_layout(args.layout)
    used = sorted({broker for partitions in layout.topics.values() for replicas in partitions for broker in replicas})
    brokers = used if args.brokers is None else combine_brokers(args.brokers)
    parsed = parse_racks(args.racks)
    racks = parsed.by_broker
    live = live_brokers(args.layout, layout, parsed)
    _check_no_moves(args.layout, layout, live)
    _check_enough(layout.topics, brokers)  # a move has extra replicas
    if args.selector is not None:  # a broker without a replica is still part of the cluster
        brokers = sorted({*used, *racks})
    # A file lists the whole cluster, which may include brokers that an earlier plan has drained.
    from_files = args.brokers is not None and all(map(os.path.exists, args.racks))
    may_be_empty = racks.keys() if from_files else set[int]().union(*parsed.live_brokers.values())
    rack_notes = _check_racks(racks, brokers, layout.brokers, live, may_be_empty)
    sizes, fixed_bytes, size_notes = (
        _read_sizes(args.log_dirs, layout.topics, brokers, live) if args.log_dirs else ({}, {}, [])
    )
    notes = [*layout.plan_notes, *rack_notes, *size_notes]
    return ClusterInput(layout, brokers, racks, live, parsed.silent_brokers, sizes, fixed_bytes, notes)


def live_brokers(path: Path, layout: Layout, racks: Racks) -> LiveBrokers:
    """Returns the lists of live brokers in both inputs. Several values of `--racks` add up to one list.

    Without a list, a broker with an offline replica is down, unless an ISR shows that only one of its disks failed.
    """
    lists = {}
    if layout.live_brokers is not None:
        lists[str(path)] = set(layout.live_brokers)
    if racks.live_brokers:
        lists[" and ".join(racks.live_brokers)] = set[int]().union(*racks.live_brokers.values())
    if lists:
        return LiveBrokers(lists)
    return LiveBrokers({}, offline={str(path): set(layout.offline) - find_in_sync(layout)})


def _check_no_moves(path: Path, layout: Layout, live: LiveBrokers) -> None:
    """Raises UsageError if the layout shows a reassignment in progress, which a plan could undo or make permanent."""
    if layout.moving:
        what = f"shows reassignments in progress: {abridge(layout.moving, limit=_MAX_NAMED)}"
        raise UsageError(what, where=str(path), hint="wait until they are complete or cancel them, and export again")
    if layout.states:
        _check_no_unmarked_moves(path, layout, live)


def _check_no_unmarked_moves(path: Path, layout: Layout, live: LiveBrokers) -> None:
    """Only a partition without a live lagging replica shows the replication factor, because the others may be moving."""

    def lags(topic: str, number: int) -> bool:
        replicas = layout.topics[topic][number]
        isr = layout.states[topic, number].isr
        return bool({*replicas}.difference(isr, live.down(replicas)))

    lagging = [partition for partition in layout.states if lags(*partition)]
    settled: dict[str, list[int]] = {}
    for topic, number in layout.states.keys() - lagging:
        settled.setdefault(topic, []).append(len(layout.topics[topic][number]))
    factors = {topic: min(counts) for topic, counts in settled.items()}
    # Without a leader, no replica can catch up, and a plan moves none of them.
    unsettled = sorted({topic for topic, n in lagging if layout.states[topic, n].leader >= 0} - factors.keys())
    factors |= dict.fromkeys(unsettled, 0)
    suspects = [f"{topic}-{n}" for topic, n in lagging if len(layout.topics[topic][n]) > factors.get(topic, math.inf)]
    if not suspects:
        return

    what = (
        "these partitions have a replica out of sync, and may have extra replicas, so they seem to be moving: "
        f"{abridge(suspects, limit=_MAX_NAMED)}"
    )
    remedies = ["wait and export again"]
    if not live.lists:
        remedies.append("if that replica's broker is down, pass the output of kafka-broker-api-versions as --racks")
    remedies.append("if a live broker never catches up, stop it first")
    if unsettled:
        names = abridge(unsettled, limit=_MAX_NAMED)
        what += f"; no partition is settled in {names}, so the replication factor is unknown"
    raise UsageError(what, where=str(path), hint="; ".join(remedies))


def _check_enough(topics: Topics, brokers: Sequence[int]) -> None:
    for topic, partitions in topics.items():
        if (needed := max(map(len, partitions))) > len(brokers):
            what = f"too few brokers ({len(brokers)}): the topic {topic!r} has a partition with {needed} replicas"
            raise UsageError(what, where="--brokers", hint="list all brokers that remain, not those to drain")


def _check_racks(
    racks: Mapping[int, str],
    brokers: Sequence[int],
    in_layout: Sequence[int],
    live: LiveBrokers,
    may_be_empty: Collection[int],
) -> list[str]:
    """Returns a note on brokers that have only a rack. Raises UsageError."""
    unused = sorted(racks.keys() - {*brokers, *in_layout})
    if unknown := [broker for broker in unused if broker not in may_be_empty]:
        hint = "correct or remove it; to add a broker, list it in --brokers too"
        what = f"unknown broker {unknown[0]}: it has no replica in the layout{live.remark(unknown[:1])}"
        raise UsageError(what, where="--racks", hint=hint)
    if racks and (missing := [broker for broker in brokers if broker not in racks]):
        hint = "give a rack to every broker that has replicas after the plan"
        if live.down(missing):
            hint = (
                "start it, or drain it with --assignment and a --brokers that omits it; "
                "if your plugin keeps it out of the plan, add --racks ID=RACK"
            )
        raise UsageError(f"brokers without a rack: {missing}{live.remark(missing)}", where="--racks", hint=hint)
    if not unused:
        return []
    return [f"these brokers stay empty, because --brokers does not list them: {unused}{live.remark(unused)}"]


def _read_sizes(
    paths: Sequence[Path], topics: Topics, brokers: Sequence[int], live: LiveBrokers
) -> tuple[Sizes, dict[int, int], list[str]]:
    """Returns the sizes of the layout's partitions, each broker's bytes outside the layout, and notes on both."""
    found = read_log_dirs(paths)
    sizes = {
        topic: {number: size for number, size in sorted(found.sizes.get(topic, {}).items()) if number < len(partitions)}
        for topic, partitions in topics.items()
    }
    if not any(sizes.values()):
        hint = "describe the log directories of the same cluster"
        raise UsageError("has the size of no partition in the layout", where=", ".join(map(str, paths)), hint=hint)
    notes = [
        f"the log directory {name} of broker {broker} has failed{live.remark([broker])}"
        for broker, name in dict.fromkeys(found.failed)
    ]
    unknown = [f"{topic}-{n}" for topic in topics for n in range(len(topics[topic])) if n not in sizes[topic]]
    if unknown:
        notes.append(f"partitions without a size count as 0 bytes: {len(unknown)}, such as {unknown[0]}")
    strays = [
        f"{topic}-{number} on broker {broker}{live.remark([broker])}"
        for broker, hosted in sorted(found.replicas.items())
        for topic, number in hosted
        if number in sizes.get(topic, ()) and broker not in topics[topic][number]
    ]
    if strays:
        notes.append(
            f"--log-dirs has replicas that the layout lacks: {len(strays)}, such as {strays[0]}; "
            "they count only for their partition's size, so check that both files are current"
        )
    absent = [f"{topic}-{n}" for topic, known in found.sizes.items() for n in known if n not in sizes.get(topic, ())]
    fixed_bytes: dict[int, int] = {}
    for broker, hosted in sorted(found.replicas.items()):
        if others := [size for (topic, number), size in hosted.items() if number not in sizes.get(topic, ())]:
            fixed_bytes[broker] = sum(others)
    if absent:
        notes.append(
            f"partitions outside the layout do not move, and count as fixed load: {len(absent)}, such as {absent[0]}"
        )
        used = {broker for partitions in topics.values() for replicas in partitions for broker in replicas}
        affected = {
            "are not in the new placement, but keep partitions outside the layout": fixed_bytes.keys() - brokers,
            "are not empty, because they hold partitions outside the layout": (fixed_bytes.keys() - used) & {*brokers},
            "count no fixed load, because --log-dirs does not list them": {*brokers} - found.replicas.keys(),
        }
        notes += [f"these brokers {text}: {sorted(ids)}{live.remark(ids)}" for text, ids in affected.items() if ids]
    return sizes, fixed_bytes, notes
