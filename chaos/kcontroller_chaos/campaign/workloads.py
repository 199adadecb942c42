"""Checks the client workloads and health checks of a campaign file against its topics, admin actions and program."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from kcontroller_chaos import workloads
from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.specs import GeneratorSpec, WorkloadSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError, Row
from kcontroller_chaos.catalogue import Catalogue
from kcontroller_chaos.catalogue.key import InvalidKeyError
from kcontroller_chaos.catalogue.placement import WORKLOAD_FAULTS
from kcontroller_chaos.catalogue.workloads import WorkloadKind
from kcontroller_chaos.faults.input import Input
from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads import Workload
from kcontroller_chaos.workloads._contents import NUMBER
from kcontroller_chaos.workloads.command.expect import output_topics
from kcontroller_chaos.workloads.command.placeholders import OF_HEALTH_CHECKS, named_ports
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.produce import Produce
from kcontroller_chaos.znode_invariants.health_check import HealthyAfterHealing, health_checks_in
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.program import Program
from pytest_kcontroller.model.workload_target import PREFIX, is_workload_target, targets_of_copy
from pytest_kcontroller.utils.suggestions import nearest

MAX_PROCESSES = 200
"""The limit for one workload. Each process has its own connections to the nodes."""
MAX_PRODUCERS = 5000
"""A gate needs a producer for each partition. More than `MAX_PROCESSES` run only in a simulation."""


def workload_specs(rows: Mapping[str, list[Row]], catalogue: Catalogue, *, stored: bool) -> tuple[WorkloadSpec, ...]:
    """Returns the `[[workload]]` entries that run clients. Raises InvalidEntryError.

    In a `stored` campaign, a producer may have only outputs to write to, as earlier releases allowed.
    """
    topics = {row["name"]: row["partitions"] for row in rows["topics"]}
    specs: list[WorkloadSpec] = []
    for index, row in enumerate(rows["workload"]):
        if (workload := row.get("clients")) is None:
            continue
        kind = catalogue.workloads[workload.kind]
        name = f"{workload.kind}-{sum(spec.workload.kind == workload.kind for spec in specs)}"
        try:
            if problem := kind.call(partial(_problem, workload, topics)):
                raise InvalidEntryError("workload", index, *problem)
            usable = topics
            if isinstance(workload, Produce) and not workload.topic:
                usable = _without_outputs(topics, rows["workload"])
            if topics and not usable and not stored:
                what = "every topic is an output of an `expect`, so produce has none to write to"
                hint = "add the application's input to [[topics]], or remove this workload"
                raise InvalidEntryError("workload", index, "kind", what, hint)
            spec = kind.call(partial(_spec, name, workload, kind.plugin, usable or topics))
        except InvalidKeyError as error:
            raise InvalidEntryError("workload", index, error.key, error.what, error.hint) from error
        if spec.processes > (limit := MAX_PRODUCERS if isinstance(workload, Produce) else MAX_PROCESSES):
            what = f"{workload.kind} would run {spec.processes:,} clients; the limit is {limit:,}"
            raise InvalidEntryError("workload", index, "kind", what, "use fewer partitions or fewer clients")
        _check_topics_stay(spec, rows["workload"])
        _check_key_survives(index, spec, rows["topics"])
        specs.append(spec)
    return tuple(specs)


def _without_outputs(topics: Mapping[str, int], rows: Sequence[Row]) -> dict[str, int]:
    """Leaves out the topics in which a producer's records would pass for those of an application."""
    commands = [row["clients"] for row in rows if isinstance(row.get("clients"), Command)]
    valid = [command for command in commands if command.check(topics) is None]  # the others get their own error
    outputs = {name for command in valid for name in output_topics(command.expect)}
    return {name: size for name, size in topics.items() if name not in outputs}


def check_commands(rows: Sequence[Row], program: Program | None, security: str) -> None:
    """Checks the `command` workloads, whose placeholders and directory depend on the nodes. Raises InvalidEntryError."""
    commands = {index: row["clients"] for index, row in enumerate(rows) if isinstance(row.get("clients"), Command)}
    listeners: list[str] = []
    for number, (index, command) in enumerate(commands.items()):
        if problem := command.check_with(program) or command.check_credentials(security):
            raise InvalidEntryError("workload", index, *problem)
        if command.uses("port"):
            listeners += [f"{Command.kind}-{number}/{copy}" for copy in range(command.copies)]
    for index, command in commands.items():
        if problem := _port_problem(command, listeners):
            raise InvalidEntryError("workload", index, *problem)


def _port_problem(command: Command, listeners: Sequence[str]) -> KeyProblem | None:
    for key, used in command.placeholders_by_key():
        for name, copy in named_ports(used).items():
            if copy not in listeners:
                hint = nearest(copy, listeners) if listeners else "pass {port} to the workload that listens"
                return key, f"{{{name}}} names no `command` workload or copy that uses {{port}}", hint
    return None


def check_health_commands(rows: Sequence[Row], program: Program | None) -> None:
    """Does the same for the health checks among the `[[invariants]]`."""
    for index, row in enumerate(rows):
        for check in health_checks_in(row["invariants"]):
            if problem := health_check_problem(check, program):
                raise InvalidEntryError("invariants", index, *problem)


def health_check_problem(check: HealthyAfterHealing, program: Program | None) -> KeyProblem | None:
    return as_command(check).check_with(program, OF_HEALTH_CHECKS)


def as_command(check: HealthyAfterHealing) -> Command:
    """Returns a workload with the check's keys, which validates and launches them."""
    return Command(command=check.command, env=check.env, directory=check.directory)


def check_workload_targets(campaign: Campaign) -> None:
    """Checks that each `workload:` target exists, and that the generator has faults for it. Raises InvalidEntryError."""
    known: list[str] = []
    for spec in campaign.client_workloads:
        if isinstance(spec.workload, Command):
            for copy in range(spec.processes):
                known += targets_of_copy(spec.id, copy)
    producers = [f"{PREFIX}{spec.id}" for spec in campaign.client_workloads if isinstance(spec.workload, Produce)]

    generator = campaign.generator
    used = []
    for index, fault in enumerate(campaign.faults):
        if not isinstance(fault.fault, Input):
            used.append(("faults", index, "target", fault.target))
        elif fault.target not in producers:
            hint = nearest(fault.target, producers) if producers else 'add a [[workload]] with kind = "produce"'
            raise InvalidEntryError("faults", index, "target", f"{fault.target!r} names no `produce` workload", hint)
    if generator is not None:
        used += [("generator", 0, "targets", target) for target in generator.targets]
    for section, index, key, target in used:
        if is_workload_target(target) and target not in known:
            hint = nearest(target, dict.fromkeys(known)) if known else 'add a [[workload]] with kind = "command"'
            raise InvalidEntryError(section, index, key, f"{target!r} names no `command` workload or copy", hint)
    if generator is not None and any(map(is_workload_target, generator.targets)):
        _check_generated_faults(generator, campaign.catalogue)


def _check_generated_faults(generator: GeneratorSpec, catalogue: Catalogue) -> None:
    invalid = partial(InvalidEntryError, "generator", 0, "faults")
    others = [fault for fault in map(catalogue.named, generator.faults) if fault not in WORKLOAD_FAULTS]
    if len(others) == len(generator.faults):
        raise invalid("none of these faults can target a workload", "add kill, graceful_stop or pause")
    for fault in others:
        if not fault.on_zookeeper and all(map(is_workload_target, generator.targets)):
            raise invalid(f"{fault.kind} cannot target a workload", "remove it, or add `random` to `targets`")


def command_spec(number: int, keys: Mapping[str, Any], settings: ClusterSettings) -> WorkloadSpec:
    """Returns a test's `command` workload, given the keys of a `[[workload]]` entry. Raises InvalidKeyError."""
    kind = WorkloadKind(workloads.__name__, Command)
    workload = kind.workload(keys)
    assert isinstance(workload, Command)
    if problem := workload.check_with(settings.program) or workload.check_credentials(settings.security):
        raise InvalidKeyError(Command.kind, *problem)
    return _spec(f"{Command.kind}-{number}", workload, kind.plugin, {})


def _problem(workload: Workload, topics: Mapping[str, int]) -> tuple[str, str, str] | None:
    if (problem := workload.check(topics)) is None:
        return None
    key, what, hint = problem
    return key, what, hint


def _spec(name: str, workload: Workload, plugin: str, topics: Mapping[str, int]) -> WorkloadSpec:
    partitions = tuple(workload.partitions(topics))
    return WorkloadSpec(
        id=name,
        workload=workload,
        plugin=plugin,
        partitions=partitions,
        topics=tuple(dict.fromkeys(partition.topic for partition in partitions)),
        processes=int(workload.processes(partitions)),
        stop_s=float(workload.stop_s()),
    )


def _check_topics_stay(spec: WorkloadSpec, rows: Sequence[Row]) -> None:
    """Rejects the deletion of a workload's topic, whose records would look lost. The generator deletes only its own."""
    for index, row in enumerate(rows):
        if row["admin_action"] is not None:
            left = row["admin_action"].topics_after(dict.fromkeys(spec.topics, 1))
            if deleted := [topic for topic in spec.topics if topic not in left]:
                what = f"this action deletes the topic {deleted[0]!r}, which the workload {spec.id} uses"
                hint = "delete another topic, or set the workload's `topic` to one that stays"
                raise InvalidEntryError("workload", index, "topic", what, hint)


def _check_key_survives(index: int, spec: WorkloadSpec, topics: Sequence[Row]) -> None:
    """Rejects a constant key in a compacted topic, whose records would look lost."""
    if not isinstance(spec.workload, Produce) or not spec.workload.key or NUMBER in spec.workload.key:
        return
    for topic in topics:
        if topic["name"] in spec.topics and "compact" in str(topic["config"].get("cleanup.policy")):
            what = f"{topic['name']!r} is compacted, so Kafka may keep only the last record with this key"
            raise InvalidEntryError("workload", index, "key", what, "put {n} into the key")
