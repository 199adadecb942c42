"""Derives the features of a plugin's input from its fields. As a plugin, records the features of the inputs it gets."""

import json
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from functools import cache
from itertools import combinations, permutations
from pathlib import Path

from kcontroller_plugins.assignments.fewest_moves import FewestMovesStrategy
from pytest_kcontroller.controller.decide import preflight
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice
from pytest_kcontroller.plugin.manager import load_plugins

LOG = "features.jsonl"
QUANTITIES = (
    *("epoch", "end_offset", "leader_counts[]", "sizes[]", "[].replicas", "[].leaders", "[].bytes"),
    *("partitions", "replication_factor", "start_index"),
)
PARTITION_NUMBERS = ("partition", "existing.keys", "sizes.keys")
"""The endings of the paths whose integers are not broker ids. Any other integer field counts as a broker id."""
ON_DEMAND = ("config", "topics")
"""The fields that a contract varies only for a plugin that uses them (test_contract_policy_inputs.py)."""


def values_by_path(value, path, found):
    """Collects all values and their parts. The items of a collection share one path."""
    found[path].append(value)
    if is_dataclass(value) or hasattr(value, "_fields"):
        for name in getattr(value, "_fields", None) or [
            field.name for field in fields(value) if field.name not in ON_DEMAND
        ]:
            values_by_path(getattr(value, name), f"{path}.{name}", found)
    elif isinstance(value, Mapping):
        found[f"{path}.keys"] += value
        for key, item in value.items():
            values_by_path(item, f"{path}[]", found)
            for field in fields(item) if is_dataclass(item) else ():
                if getattr(item, field.name) is True:
                    found[f"{path}.keys with {field.name}"].append(key)
    elif isinstance(value, tuple | list):
        for item in value:
            values_by_path(item, f"{path}[]", found)
    return found


def kind(value):
    if value is None or isinstance(value, bool):
        return str(value)
    if isinstance(value, int):
        return "negative" if value < 0 else "positive" if value else "zero"
    if hasattr(value, "_fields"):
        return str([kind(item) for item in value])
    return f"of length {min(len(value), 2)}" if isinstance(value, Mapping | tuple | list | str) else "present"


def features(given):
    """Yields each path's kinds of values, ties and differences, and the relations between paths of the same ids."""
    found = values_by_path(given, "", defaultdict(list))
    brokers, partitions = {}, {}
    for path, values in found.items():
        yield from (f"{path} is {kind(value)}" for value in values)
        if len(values) > 1 and isinstance(values[0], int | str | tuple | None):
            yield from (f"{path} ties at {kind(value)}" for value in set(values) if values.count(value) > 1)
            yield f"{path} has the kinds {sorted({kind(value) for value in values})}"
            yield f"{path} differs: {len(set(values)) > 1}"
        if values and isinstance(values[0], tuple):
            yield f"{path} differs in length: {len(set(map(len, values))) > 1}"
        if values and type(values[0]) is int and not path.endswith(QUANTITIES):
            (partitions if path.endswith(PARTITION_NUMBERS) else brokers)[path] = set(values) - {-1}
    for sets in (brokers, partitions):
        paths = sorted(path for path in sets if sets[path])
        for one, other in permutations(paths, 2):
            yield f"{one} within {other}: {sets[one] <= sets[other]}"
            yield f"{one} apart from {other}: {sets[one].isdisjoint(sets[other])}"
        for roles in {tuple((path, member in sets[path]) for path in paths) for member in set().union(*sets.values())}:
            yield from triples(roles)


@cache
def triples(roles):
    return [f"an id is in {three}" for three in combinations(roles, 3) if any(has for _, has in three)]


seen = defaultdict(set)
"""Call -> the features of its inputs in this process."""


def record(call, given):
    if new := set(features(given)) - seen[call]:
        seen[call] |= new
        with Path(LOG).open("a") as log:
            log.write(json.dumps([call, sorted(new)]) + "\n")


class Selector:
    name, needs_log_ends = "recording", True

    def __init__(self):
        self.builtin = load_plugins(installed=False).selectors_for({})

    def select(self, partition, reason):
        if partition.topic != preflight.TOPIC:  # that call's result and exceptions are ignored
            record(reason, partition)
        return self.builtin[ElectionReason(reason)].select(partition, reason)


class LastLive:
    name = "last-live"

    def select(self, partition, reason):
        isr = [member for member in partition.isr if partition.brokers.live(member)]
        return LeaderChoice(partition.leader if partition.leader in isr else isr[-1], isr) if isr else None


class Strategy:
    name = "recording"

    def assign(self, request, draw):
        record("assign", request)
        return FewestMovesStrategy().assign(request, draw)


class Planner(Strategy):
    name = "recording-all"

    def assign_all(self, requests, draw):
        record("assign_all", requests)
        return FewestMovesStrategy().assign_all(requests, draw)


@hookimpl
def kcontroller_leader_selectors():
    return [Selector, LastLive]


@hookimpl
def kcontroller_assignment_strategies():
    return [Strategy, Planner]
