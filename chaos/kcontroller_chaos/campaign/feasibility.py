"""Rejects the entries of a campaign file that no seed could run or measure (docs/campaigns.md has the rules).

Seeds combine the options of `[vary]`, so an entry is accepted if the file or any option has what it needs. Whatever a
plugin's workload or a user's client might do counts as possible.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from random import Random  # noqa: TID251 - seeded, and outside any run
from typing import Any

from kcontroller_chaos.admin import ACTIONS, AddNode, AdminAction, DeleteTopic, Situation
from kcontroller_chaos.admin.add_node import MAX_GENERATED_NODES
from kcontroller_chaos.campaign.checks import placement_of
from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.specs import FaultSpec, GeneratorSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError
from kcontroller_chaos.catalogue.needs import Need
from kcontroller_chaos.catalogue.placement import check_placement
from kcontroller_chaos.compat.plain_names import plain_name
from kcontroller_chaos.injection import KeyProblem, Placement
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.workloads import Workload
from kcontroller_chaos.workloads.admin import AdminClient
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.consume import Consume
from kcontroller_chaos.workloads.probe.workload import Probe
from kcontroller_chaos.workloads.produce import Produce
from kcontroller_chaos.znode_invariants import OWNERSHIP_KINDS
from pytest_kcontroller.model.suggestions import nearest

_OF_ANY_CLIENT = (Need.TOPIC, Need.RECORDS, Need.READER, Need.WRITER, Need.COMMAND, Need.CLAIMS)
_OF_CLIENT: Mapping[type[Workload], tuple[Need, ...]] = {
    Produce: (Need.RECORDS, Need.WRITER),
    Consume: (Need.READER,),
    Probe: (Need.RECORDS, Need.READER),
    AdminClient: (Need.TOPIC,),
}
"""The needs that each built-in client meets."""
_OF_KIND = {"no_lost_writes": Need.FINAL_READ, "one_writer": Need.COMMAND, "steps_down_within": Need.CLAIMS}
"""The needs of the kinds of `[[invariants]]`. The other kinds read only ZooKeeper's log."""


class Feasibility:
    """What any seed of a campaign can have. `variants` are the file itself, and the file with each single option."""

    def __init__(self, variants: Sequence[Campaign]) -> None:
        self._variants = variants
        self._needs = {need for one in variants for need in _met_needs(one)}
        self._generators = [one.generator for one in variants if one.generator is not None]
        self._generated = list(dict.fromkeys(kind for spec in self._generators for kind in spec.admin))

    def check(self, campaign: Campaign, document: Mapping[str, Any]) -> None:
        """Raises InvalidEntryError for the first such entry of a variant. `document` is its parsed TOML."""
        for section, index, problem in self._problems(campaign, document):
            if problem is not None:
                raise InvalidEntryError(section, index, *problem)

    def _problems(
        self, campaign: Campaign, document: Mapping[str, Any]
    ) -> Iterator[tuple[str, int, KeyProblem | None]]:
        if campaign.program is not None:
            for key in ("kafka_release", "timed_invariants"):
                if getattr(campaign.cluster, key):
                    yield "cluster", 0, (key, "this key needs Kafka brokers, not [system]", "remove it")
        indexes = (index for index, table in enumerate(document.get("workload", ())) if table["kind"] == "admin")
        for number, (index, spec) in enumerate(zip(indexes, campaign.workload, strict=True)):
            yield "workload", index, self._action_problem(spec.admin_action, (spec.at_s, number))
        for index, fault in enumerate(campaign.faults):
            yield "faults", index, self._optional_fault_problem(fault) if fault.if_possible else None
        if campaign.generator is not None:
            yield "generator", 0, self._generator_problem(campaign.generator)
        for index, table in enumerate(document.get("invariants", ())):
            yield "invariants", index, self._unmet("kind", table["kind"], _OF_KIND.get(table["kind"]))
        for limit in campaign.limits:
            yield "thresholds", 0, self._unmet(limit.name, "this limit", *limit.needs)
        by_name = {one.name: one for one in campaign.invariants}
        for index, known in enumerate(campaign.expected):
            needs = _needs_of(by_name[known.invariant]) if known.invariant in by_name else ()
            yield "expected", index, self._unmet("invariant", plain_name(known.invariant), *needs)
            yield "expected", index, self._missing_kind(known.faults)

    def _unmet(self, key: str, subject: str, *needs: Need | None) -> KeyProblem | None:
        for need in needs:
            if need is not None and need not in self._needs:
                what = f"{subject} needs {need.description}, so no run of this campaign can check it"
                return key, what, f"{need.hint}, or remove {subject}"
        return None

    def _missing_kind(self, kinds: Sequence[str]) -> KeyProblem | None:
        names = {name for one in self._variants for name in one.fault_names}
        for kind in kinds:
            if kind not in names and not (kind == "kill" and "graceful_stop" in names):  # formerly `kill:sigterm`
                return "faults", f"the campaign has no fault {kind!r}, so the entry never matches", "remove the name"
        return None

    @cached_property
    def _created(self) -> dict[str, tuple[float, int]]:
        """The time of each topic's first creation, and the number of that admin action."""
        first: dict[str, tuple[float, int]] = {}
        for one in self._variants:
            first |= {topic.name: (0, 0) for topic in one.topics}
            for number, spec in enumerate(one.workload):
                for topic in spec.admin_action.topics_after({}):
                    first[topic] = min(first.get(topic, (spec.at_s, number)), (spec.at_s, number))
        return first

    def _action_problem(self, action: AdminAction, position: tuple[float, int]) -> KeyProblem | None:
        topic = getattr(action, "topic", "")
        if not (topic and action.needs_topic) or Need.COMMAND in self._needs:
            return None
        if topic.startswith("__") or (self._generated and re.fullmatch(r"drawn-\d+", topic)):
            return None
        if topic not in self._created:
            hint = nearest(topic, self._created) if self._created else "add [[topics]]"
            return "topic", f"the file creates no topic {topic!r}", hint
        if self._created[topic] > position:
            return (
                "at_s",
                f"this action comes before the one that creates the topic {topic!r}",
                "move it after that one",
            )
        number = 0 if getattr(action, "whole_topic", True) else getattr(action, "partition", 0)
        if number and not self._generated and (why := self._missing_partition(f"leader-of:{topic}-{number}")):
            return "partition", why, "choose one that exists"
        return None

    def _missing_partition(self, target: str) -> str | None:
        reasons = [one.missing_partition(target) for one in self._variants]
        return reasons[0] if all(reasons) else None

    @cached_property
    def _placements(self) -> list[Placement]:
        """The cluster of each variant, with the most nodes that any variant adds."""
        added = max(sum(spec.admin_action.nodes_added for spec in one.workload) for one in self._variants)
        added += MAX_GENERATED_NODES * (AddNode.kind in self._generated)
        return [placement_of(one.cluster, added=added) for one in self._variants]

    def _optional_fault_problem(self, spec: FaultSpec) -> KeyProblem | None:
        if not self._generated and Need.COMMAND not in self._needs and (why := self._missing_partition(spec.target)):
            return "target", why, "choose a partition that exists, or remove the fault"
        placements = (replace(at, pause_ms=spec.pause_ms, target=spec.target) for at in self._placements)
        problems = [check_placement(spec.fault, at) for at in placements]
        return problems[0] if all(problems) else None

    def _generator_problem(self, spec: GeneratorSpec) -> KeyProblem | None:
        nodes = max(at.nodes for at in self._placements)
        for name in spec.faults:
            if nodes < (least := self._variants[0].catalogue.named(name).min_cluster_nodes):
                what = f"{name} needs at least {least} nodes, but the cluster has {nodes}"
                return "faults", what, "increase `nodes`, or remove the name"
        for kind in spec.admin:
            if kind not in self._possible_actions:
                hint = "also list create_topic or reassign, whichever the action needs, or remove the name"
                return "admin", f"the generator never has anything to apply {kind} to", hint
        longest_s = max(one.duration_s for one in self._variants)
        end_s = longest_s - min(one.heal_before_end_s for one in self._generators)
        if not any(one.swarm or one.every_s[0] <= end_s for one in self._generators):
            what = f"the first action would come after {spec.every_s[0]:g} s, but none is planned after {end_s:g} s"
            return "every_s", what, "lower `every_s` or `heal_before_end_s`, or make the campaign longer"
        return None

    @cached_property
    def _possible_actions(self) -> set[str]:
        """The generated kinds of admin action that are possible at once, or after other generated ones."""
        standing = {topic.name: topic.partitions for one in self._variants for topic in one.topics}
        at, draw, possible = Situation(number=0, nodes=3, up=3, standing=standing), Random(0), set[str]()
        while ready := [kind for kind in self._generated if kind not in possible and ACTIONS[kind].possible(at)]:
            possible.update(ready)
            for kind in ready:
                at.number += 1
                if not issubclass(ACTIONS[kind], DeleteTopic):
                    at.add(ACTIONS[kind].generate_random(at, draw))
        return possible


def _met_needs(campaign: Campaign) -> Iterator[Need]:
    generator, program = campaign.generator, campaign.program
    targets = (*(spec.target for spec in campaign.faults), *(generator.targets if generator else ()))
    kinds = (table["kind"] for table in campaign.variations.base.get("invariants", ()))
    met = {
        Need.FAULT: campaign.fault_classes,
        Need.TOPIC: campaign.partitions or (generator and generator.admin),
        Need.BROKERS: program is None,
        Need.TIMING: campaign.cluster.timed_invariants is not False,
        Need.CLAIMS: program is not None,
        Need.LEADER_ZNODE: any(one.startswith("owner-of:") for one in targets) or set(kinds) & set(OWNERSHIP_KINDS),
        Need.RESPAWN: program is not None and program.respawn,
    }
    yield from (need for need, is_met in met.items() if is_met)
    for workload in (spec.workload for spec in campaign.client_workloads):
        yield from _OF_CLIENT.get(type(workload), _OF_ANY_CLIENT)
        if isinstance(workload, Command):
            yield from [Need.CONSUMES] * bool(workload.consumes) + [Need.FINAL_READ] * bool(workload.final_command)
        elif type(workload).final_read is not Workload.final_read:
            yield Need.FINAL_READ


def _needs_of(invariant: Invariant) -> list[Need]:
    needed = {
        Need.BROKERS: not invariant.any_program,
        Need.TIMING: invariant.timed,
        Need.RECORDS: invariant.needs_records,
        Need.CONSUMES: invariant.needs_consumers,
    }
    return [need for need, is_needed in needed.items() if is_needed]
