"""Loads a campaign file into an immutable `Campaign`. The whole file is validated before anything runs.

docs/campaigns.md lists the encodings and the size limits.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property, partial
from itertools import islice
from pathlib import Path
from typing import Any

from kcontroller_chaos.admin import ACTIONS, ExecutePlan
from kcontroller_chaos.campaign import checks, keys
from kcontroller_chaos.campaign.builtin import campaign_path
from kcontroller_chaos.campaign.expansion import expand_files
from kcontroller_chaos.campaign.plans import MOVES_NOTHING, check_plan, equals_placement
from kcontroller_chaos.campaign.retention import check_records_stay
from kcontroller_chaos.campaign.seeds import parse_seeds
from kcontroller_chaos.campaign.specs import (
    AdminSpec,
    Expected,
    FaultSpec,
    GeneratorSpec,
    Thresholds,
    TopicSpec,
    WorkloadSpec,
)
from kcontroller_chaos.campaign.systems import check_program_support, kinds_for
from kcontroller_chaos.campaign.tables import InvalidEntryError, Row, read_tables
from kcontroller_chaos.campaign.variations import Choices, Variations, format_choices
from kcontroller_chaos.campaign.workloads import check_commands, workload_specs
from kcontroller_chaos.catalogue import Catalogue, load_catalogue
from kcontroller_chaos.catalogue.limits import LIMITS, Limit, limits_in
from kcontroller_chaos.catalogue.placement import is_crash_point
from kcontroller_chaos.compat.names import with_current_expected
from kcontroller_chaos.compat.plain_names import matching_name, plain_name
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.injection import Placement
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.workloads import Workload
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.znode_invariants import ZnodeInvariant
from kcontroller_chaos.znode_invariants.client_writes import NoLostWrites
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import CRASH_POINTS, ZOOKEEPERS, Capability
from pytest_kcontroller.cluster.program import InvalidProgramError, Program, parse_program
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.kafka.sources import parse_source
from pytest_kcontroller.model import file_kinds
from pytest_kcontroller.model.suggestions import nearest
from pytest_kcontroller.model.text_files import decode, parse_toml, read_bytes
from pytest_kcontroller.model.topology import TopologyError, topology_of

_VARIED_FIELDS = ("duration_s", "cluster", "program", "topics", "workload", "faults", "generator", "client_workloads")


@dataclass(frozen=True, kw_only=True)
class Campaign:
    """A validated campaign file. `sha256` is the hash of its bytes, with its layout and plans expanded."""

    name: str
    file: str
    sha256: str
    duration_s: float
    overtime_s: float
    seeds: Sequence[int]
    cluster: ClusterSettings
    program: Program | None = None
    """The user's program from `[system]`, or None for built-in nodes."""
    topics: tuple[TopicSpec, ...] = ()
    workload: tuple[AdminSpec, ...] = ()
    faults: tuple[FaultSpec, ...] = field(default=())
    generator: GeneratorSpec | None = None
    own_invariants: tuple[ZnodeInvariant, ...] = ()
    thresholds: Thresholds = field(default_factory=Thresholds)
    expected: tuple[Expected, ...] = ()
    text: str = field(default="", repr=False)
    catalogue: Catalogue = field(repr=False, compare=False)
    """The faults and invariants that the file was validated against."""
    client_workloads: tuple[WorkloadSpec, ...] = ()
    """The `[[workload]]` entries that run clients. `workload` has the admin actions."""
    layout: Mapping[str, Any] | None = field(default=None, repr=False)
    """The `file`, `topics` and `notes` of the layout, if the campaign has one."""
    variations: Variations = field(default_factory=Variations, repr=False, compare=False)
    choices: Choices = field(default_factory=dict)
    """The options of `[vary]` that this campaign includes. `text` and `sha256` are always those of the whole file."""
    alternatives: tuple[Campaign, ...] = field(default=(), repr=False, compare=False)
    """The campaign with each single option of `[vary]`."""
    build: Callable[[Mapping[str, Any]], Campaign] | None = field(default=None, repr=False, compare=False)
    """With `[vary]`: validates another document as this file."""

    def for_seed(self, seed: int) -> Campaign:
        """Returns the campaign with the seed's options of `[vary]`. Raises UsageError if they do not fit together."""
        if self.build is None or (choices := self.variations.choices(seed)) == self.choices:
            return self
        try:
            varied = self.build(self.variations.document(choices))
        except InvalidEntryError as error:
            what = f"seed {seed} combines {format_choices(choices)}: `{error.place}`: {error.what}"
            hint = "put keys that depend on each other into one group"
            raise UsageError(what, where=f"{self.file}: `{keys.VARY}`", hint=hint) from None
        return replace(self, choices=choices, **{name: getattr(varied, name) for name in _VARIED_FIELDS})

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """The catalogue's invariants and the file's `[[invariants]]`."""
        return (*self.catalogue.invariants, *self.own_invariants)

    @property
    def limits(self) -> tuple[Limit, ...]:
        """The upper limits that `[thresholds]` sets."""
        return tuple(limits_in(asdict(self.thresholds)))

    @property
    def awaited(self) -> tuple[ZnodeInvariant, ...]:
        """The znode invariants, which get time to become true at the end of a run."""
        return tuple(invariant for invariant in self.invariants if isinstance(invariant, ZnodeInvariant))

    @property
    def notes(self) -> tuple[str, ...]:
        """What the layout and plan files contain that a run does not reproduce, and whether the plan moves nothing."""
        plans = [spec.admin_action for spec in self.workload if isinstance(spec.admin_action, ExecutePlan)]
        files = (self.layout, *(action.plan for action in plans))
        notes = [f"{one['file']}: {note}" for one in files if isinstance(one, Mapping) for note in one.get("notes", ())]
        # One of several plans may be a rollback.
        if len(plans) == 1 and equals_placement(plans[0], {topic.name: topic.replicas for topic in self.topics}):
            notes.append(f"{plans[0].table['file']}: {MOVES_NOTHING}")
        return tuple(notes)

    @property
    def remarks(self) -> tuple[str, ...]:
        """The `notes`, and warnings about optional faults whose target partition never exists."""
        named = ((fault, self.missing_partition(fault.target)) for fault in self.faults)
        skipped = (f"{fault.id} ({fault.fault.kind}) is skipped: {why}" for fault, why in named if why is not None)
        return (*self.notes, *skipped)

    @cached_property
    def partitions(self) -> dict[str, int]:
        """The partition count of every topic that the file creates, including topics that it later deletes."""
        counts = {spec.name: spec.partitions for spec in self.topics}
        for spec in self.workload:
            topic = getattr(spec.admin_action, "topic", "")  # an action changes no other topic
            counts |= spec.admin_action.topics_after({topic: counts[topic]} if topic in counts else {})
        return counts

    def missing_partition(self, target: str) -> str | None:
        """Returns why the partition of a `leader-of:TOPIC-N` target can never exist. Otherwise returns None."""
        name, _, partition = target.partition(":")
        if name != "leader-of":
            return None
        topic, _, number = partition.rpartition("-")
        if (count := self.partitions.get(topic)) is None:
            generated = self.generator is not None and self.generator.admin and re.fullmatch(r"drawn-\d+", topic)
            return None if generated else f"the file creates no topic {topic!r}"
        return (
            None
            if int(number) < count
            else f"the topic {topic!r} has no partition {number}: it has {count}, numbered from 0"
        )

    @property
    def fault_classes(self) -> tuple[type[Fault], ...]:
        """The classes of all scheduled and generated faults."""
        generated = () if self.generator is None else self.generator.faults
        return (*(type(spec.fault) for spec in self.faults), *(self.catalogue.named(name) for name in generated))

    @cached_property
    def fault_names(self) -> frozenset[str]:
        """KIND and KIND:MODE of all scheduled and generated faults, of any seed."""
        own = (name for cls in self.fault_classes for name in (cls.kind, f"{cls.kind}:{cls.mode or ''}".rstrip(":")))
        return frozenset(own).union(*(other.fault_names for other in self.alternatives))

    @property
    def crash_points(self) -> bool:
        """Whether a scheduled or generated fault can use a crash point."""
        generated = self.generator is not None and self.generator.crash_points > 0
        return generated or any(is_crash_point(fault.when) for fault in self.faults)

    @cached_property
    def needs(self) -> tuple[Capability[object], ...]:
        """The optional backend capabilities that the campaign requires, for any seed."""
        needed: list[Capability[object]] = [CRASH_POINTS] if self.crash_points else []
        needed += [ZOOKEEPERS] if self.cluster.zookeeper > 1 else []
        generated = () if self.generator is None else self.generator.admin
        for used in (
            *self.fault_classes,
            *(type(spec.admin_action) for spec in self.workload),
            *map(ACTIONS.get, generated),
        ):
            needed += () if used is None else used.needs
        needed += [capability for spec in self.client_workloads for capability in spec.workload.needs]
        needed += [capability for other in self.alternatives for capability in other.needs]
        return tuple(dict.fromkeys(needed))


def load_campaign(path: Path, catalogue: Catalogue | None = None, *, directory: str = "") -> Campaign:
    """Reads and validates a campaign file or `builtin:NAME`. Raises UsageError with the first error's line and key.

    `catalogue` defaults to the built-in and installed plugins. `directory` overrides the working directory in `[system]`.
    """
    return parse_campaign(read_campaign(path), path, catalogue, directory=directory)


def read_campaign(source: str | Path) -> bytes:
    """Reads a campaign file or `builtin:NAME`, and expands its layout and plans, so that the result needs no other file."""
    path = campaign_path(source)
    with file_kinds.expecting(path, "a campaign file", file_kinds.CAMPAIGN):
        return expand_files(read_bytes(path, max_bytes=keys.MAX_FILE_BYTES), path)


def parse_campaign(
    data: bytes, path: Path, catalogue: Catalogue | None = None, *, directory: str = "", stored: bool = False
) -> Campaign:
    """Like `load_campaign`, but takes the result of `read_campaign`. `path` is only a label and is not read.

    `stored` is for a run whose schedule exists already. Limits and `_check_new_input` do not apply to it, because an
    earlier release may have accepted what this one rejects.
    """
    text = decode(data, path)
    document = with_current_expected(parse_toml(text, path))
    sha256 = hashlib.sha256(data).hexdigest()
    build = partial(
        _build, catalogue or load_catalogue(), directory, file=str(path), sha256=sha256, text=text, stored=stored
    )
    try:
        variations = Variations.of(document)
        campaign = replace(build(variations.base), variations=variations)
        if not variations.groups:
            return campaign
        return replace(campaign, alternatives=tuple(_alternatives(variations, build)), build=build)
    except InvalidEntryError as error:
        raise error.located(text, path) from error.__cause__


def _alternatives(variations: Variations, build: Callable[[Mapping[str, Any]], Campaign]) -> Iterator[Campaign]:
    for group, options in variations.groups.items():
        for name, option in options.items():
            try:
                if option.keys() - {keys.WEIGHT.name}:
                    yield build(variations.document({group: name}))
            except InvalidEntryError as error:
                raise variations.relocated(error, group, name) from error.__cause__


def _build(
    catalogue: Catalogue,
    directory: str,
    document: Mapping[str, Any],
    *,
    file: str,
    sha256: str,
    text: str,
    stored: bool,
) -> Campaign:
    rows = read_tables(document, catalogue, kinds_for(document, catalogue), stored=stored)
    campaign = _campaign(rows, catalogue, file=file, sha256=sha256, text=text)
    if not stored:
        _check_new_input(campaign, rows)
    if rows["system"]:
        program = _program(rows["system"][0], campaign.cluster, directory)
        if not stored:
            check_program_support(document, program, campaign.faults, campaign.generator, catalogue)
        campaign = replace(campaign, program=program)
    check_commands(rows["workload"], campaign.program)
    return campaign


def _check_new_input(campaign: Campaign, rows: Mapping[str, list[Row]]) -> None:
    """Rejects a campaign that is too large, or that could never give a valid run. A new check belongs here."""
    cluster, duration_s, programs = campaign.cluster, campaign.duration_s, bool(rows["system"])
    at = _placement(cluster, added=sum(spec.admin_action.nodes_added for spec in campaign.workload))
    checks.check_replicas(rows, cluster.ids, at)
    checks.check_topic_names(rows["topics"], rows["workload"])
    if not programs:
        _check_plans(campaign, rows["workload"], at)
    checks.check_thresholds(rows)
    checks.check_reserved_ids(rows)
    for index, row in enumerate(rows["workload"]):
        checks.check_start_time("workload", index, row.get("at_s"), duration_s)
    _check_final_read(rows["invariants"], [spec.workload for spec in campaign.client_workloads])
    kinds = {spec.id: spec.fault.kind for spec in campaign.faults}
    for index, spec in enumerate(campaign.faults):
        checks.check_fault(index, spec, kinds, duration_s, at, programs=programs)
    checks.check_no_deadlock(campaign.faults)
    if campaign.generator is not None:
        checks.check_generator(campaign.generator, duration_s, at, has_topics=bool(rows["topics"]), programs=programs)
    _check_partition_targets(campaign)
    check_records_stay(
        campaign.cluster.config,
        campaign.topics,
        campaign.workload,
        campaign.client_workloads,
        duration_s + campaign.overtime_s,
    )
    checks.check_faults_fit(
        cluster.zookeeper, campaign.faults, campaign.generator, campaign.catalogue, programs=programs
    )


def _check_plans(campaign: Campaign, rows: list[Row], final: Placement) -> None:
    initial = campaign.cluster.ids
    for index, row in enumerate(rows):
        if isinstance(row["admin_action"], ExecutePlan):
            try:
                check_plan(row["admin_action"], campaign.partitions, initial, final.ids[len(initial) :])
            except UsageError as error:
                what = ": ".join(filter(None, (error.where, error.what)))
                raise InvalidEntryError("workload", index, "plan", what, error.hint) from None


def _campaign(rows: Mapping[str, list[Row]], catalogue: Catalogue, *, file: str, sha256: str, text: str) -> Campaign:
    layout = rows["cluster"][0]["layout"]
    head, cluster = rows["campaign"][0], _cluster(rows["cluster"][0])
    checks.check_name("campaign", 0, "name", head["name"])
    try:
        seeds = parse_seeds(head["seeds"])
    except ValueError as error:
        raise InvalidEntryError("campaign", 0, "seeds", str(error)) from None
    checks.check_cluster(cluster, catalogue)
    if cluster.kafka_release is not None:
        cluster = replace(cluster, kafka_release=str(parse_source(cluster.kafka_release).anchored(Path(file).parent)))
    own = _own_invariants(rows["invariants"])
    limits = [limit.name for limit in limits_in(rows["thresholds"][0])]
    return Campaign(
        name=head["name"],
        file=file,
        sha256=sha256,
        duration_s=head["duration_s"],
        overtime_s=head["overtime_s"],
        seeds=seeds,
        cluster=cluster,
        topics=tuple(TopicSpec(**row) for row in rows["topics"]),
        workload=tuple(AdminSpec(**row) for row in rows["workload"] if row["admin_action"] is not None),
        faults=_faults(rows["faults"]),
        generator=_generator(rows),
        thresholds=Thresholds(**rows["thresholds"][0]),
        own_invariants=own,
        expected=_expected(rows["expected"], [*(one.name for one in (*catalogue.invariants, *own)), *limits]),
        layout=layout,
        text=text,
        catalogue=catalogue,
        client_workloads=workload_specs(rows, catalogue),
    )


def _cluster(row: Row) -> ClusterSettings:
    if row.pop("layout_configs") and row["layout"] is None:
        raise InvalidEntryError("cluster", 0, "layout_configs", "this key needs a layout", "set `layout`, or remove it")
    if isinstance(row.pop("layout"), str):
        hint = "load the campaign with RunSpec.from_file(), or list the replicas in [[topics]]"
        raise InvalidEntryError("cluster", 0, "layout", "a campaign that is given as text cannot read a layout", hint)
    try:
        topology = topology_of(row["nodes"], row["racks"])
    except TopologyError as error:
        raise InvalidEntryError(
            "cluster", 0, error.key, error.what.removeprefix(f"{error.key}: "), error.hint
        ) from None
    row |= {"nodes": len(topology.ids), "racks": topology.racks, "kafka_compat": tuple(row["kafka_compat"])}
    return ClusterSettings(ids=topology.ids, **row)


def _placement(cluster: ClusterSettings, *, added: int) -> Placement:
    """Returns the Placement for validating faults, with `added` more nodes. They get the ids after the highest."""
    ids = (*cluster.ids, *range(max(cluster.ids) + 1, max(cluster.ids) + 1 + added))
    return Placement(
        nodes=len(ids),
        session_timeout_ms=cluster.session_timeout_ms,
        log_dirs=cluster.log_dirs,
        ids=ids,
        racks=cluster.racks,
    )


def _own_invariants(rows: list[Row]) -> tuple[ZnodeInvariant, ...]:
    by_name: dict[str, ZnodeInvariant] = {}
    for index, row in enumerate(rows):
        for invariant in row["invariants"]:
            if invariant.name in by_name:
                what = f"duplicate invariant {plain_name(invariant.name)}"
                raise InvalidEntryError("invariants", index, "", what, "remove one")
            by_name[invariant.name] = invariant
    return tuple(by_name.values())


def _check_final_read(rows: list[Row], workloads: Sequence[Workload]) -> None:
    """Rejects `no_lost_writes` if no workload has a final read, because it could never hold."""
    if any(
        one.final_command if isinstance(one, Command) else type(one).final_read is not Workload.final_read
        for one in workloads
    ):
        return
    for index, row in enumerate(rows):
        if isinstance(row["invariants"][0], NoLostWrites):
            what = "no_lost_writes needs a final read, but no workload has one"
            raise InvalidEntryError("invariants", index, "kind", what, "set `final_command` in a `command` workload")


def _faults(rows: list[Row]) -> tuple[FaultSpec, ...]:
    ids: set[str] = set()
    for index, row in enumerate(rows):
        row["id"] = f"fault-{index}" if row["id"] is None else row["id"]
        checks.check_name("faults", index, "id", row["id"])
        if row["id"] in ids:
            raise InvalidEntryError("faults", index, "id", f"duplicate fault id {row['id']!r}", "choose another id")
        ids.add(row["id"])
    return tuple(FaultSpec(**{"pause_ms" if key == "still_ms" else key: row[key] for key in row}) for row in rows)


def _generator(rows: Mapping[str, list[Row]]) -> GeneratorSpec | None:
    if not rows["generator"]:
        return None
    row: Row = {key: tuple(value) if isinstance(value, list) else value for key, value in rows["generator"][0].items()}
    if not rows["topics"] and row["targets"] == keys.DEFAULT_GENERATOR_TARGETS:
        row["targets"] = tuple(target for target in row["targets"] if target != "leader")
    return GeneratorSpec(**row)


def _expected(rows: list[Row], invariants: Sequence[str]) -> tuple[Expected, ...]:
    for index, row in enumerate(rows):
        name = row["invariant"] = matching_name(row["invariant"], invariants)
        if name not in invariants:
            if any(name == limit.name for limit in LIMITS):
                raise InvalidEntryError("expected", index, "invariant", f"{name} is not set", "set it in [thresholds]")
            hint = nearest(name, [*map(plain_name, invariants)])
            raise InvalidEntryError("expected", index, "invariant", f"{name!r} is not known", hint)
        if not row["reason"].strip():
            raise InvalidEntryError("expected", index, "reason", "the reason is empty", "give one, such as an issue id")
    dated = ({**row, "faults": tuple(row["faults"]), "until": row["until"].isoformat()[:10]} for row in rows)
    return tuple(Expected(**row) for row in dated)


def _check_partition_targets(campaign: Campaign) -> None:
    """Rejects a required fault whose `leader-of` partition never exists. An optional one only gets a remark."""
    for index, fault in enumerate(campaign.faults):
        if not fault.if_possible and (why := campaign.missing_partition(fault.target)) is not None:
            every = (f"leader-of:{topic}-{n}" for topic, count in campaign.partitions.items() for n in range(count))
            targets = list(islice(every, keys.MAX_PARTITIONS))
            hint = nearest(fault.target, targets) if targets else "add [[topics]]"
            raise InvalidEntryError("faults", index, "target", why, hint)


def _program(row: Row, cluster: ClusterSettings, directory: str) -> Program:
    row = {**row, "root": Path(directory)} if row["image"] else {**row, "directory": directory or row["directory"]}
    try:
        return parse_program(**row, nodes=cluster.ids)
    except InvalidProgramError as error:
        raise InvalidEntryError("system", 0, error.key, error.what, error.hint) from None
