"""Rejects the faults on requests that a cluster of Kafka's brokers cannot have, before anything starts."""

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._requests import RequestFault
from kcontroller_chaos.faults.drop_reply import DropReply
from kcontroller_chaos.faults.hold_request import HoldRequest
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.znode_invariants.health_check import health_checks_in
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.nodes.kafka.security import own_tls_setting
from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.model.request_faults import CLIENT_REQUESTS
from pytest_kcontroller.plugin.precedence import is_builtin


def check_on_kafka(fault: Fault | type[Fault], settings: ClusterSettings, where: str = "") -> None:
    """Raises NotOnThisBackend. `fault` is a class if the generator chooses its parameters."""
    if not _is_relayed(fault, settings):
        return
    if isinstance(fault, RequestFault) and not fault.on_clients:
        what = f"on Kafka's brokers, {fault.kind} needs a `request` that clients send"
        hint = f"use one of {', '.join(CLIENT_REQUESTS)}; {fault.api} needs built-in nodes, as on the default backend"
        raise NotOnThisBackend(what, where=where, hint=hint)

    needs_relay = f"{fault.kind} needs the relay that reads the requests of your clients"
    if settings.controllers:
        hint = "remove `controllers`, and keep the backend"
        raise NotOnThisBackend(f"{needs_relay}, but a cluster with `controllers` has none", where=where, hint=hint)
    if setting := own_tls_setting(settings):
        what = f"{needs_relay}, but there is none, because it would hide the setting {setting} from them"
        raise NotOnThisBackend(what, where=where, hint="remove the setting, and keep the backend")
    if isinstance(fault, RequestFault) and (problem := fault.untrue_error()):
        _, what, hint = problem
        raise NotOnThisBackend(what, where=where, hint=hint)


def check_campaign_on_kafka(campaign: Campaign, settings: ClusterSettings) -> None:
    """Like `check_on_kafka`, for all its faults. It also requires a client whose requests they can hit."""
    generated = campaign.generator.faults if campaign.generator else ()
    places: list[tuple[Fault | type[Fault], str]] = [(spec.fault, spec.id) for spec in campaign.faults]
    places += [(campaign.catalogue.named(name), "`generator.faults`") for name in generated]
    for fault, place in places:
        where = f"{campaign.file}: {place}"
        check_on_kafka(fault, settings, where)
        if _is_relayed(fault, settings) and not has_own_clients(campaign):
            what = f"on Kafka's brokers, {fault.kind} spares the built-in workloads, so it would hit no request"
            hint = "add your client as a `command` workload, or use built-in nodes, as on the default backend"
            raise NotOnThisBackend(what, where=where, hint=hint)


def has_own_clients(campaign: Campaign) -> bool:
    """Whether a user's code can send requests: a `command`, a plugin's workload or a health check."""
    for spec in campaign.client_workloads:
        if isinstance(spec.workload, Command) or not is_builtin(type(spec.workload).__module__):
            return True
    return bool(health_checks_in(campaign.invariants))


def _is_relayed(fault: Fault | type[Fault], settings: ClusterSettings) -> bool:
    """With `controllers`, the requests between nodes are still those of built-in nodes."""
    if isinstance(fault, RequestFault):
        return fault.on_clients or not settings.controllers
    if not isinstance(fault, type) or not issubclass(fault, RequestFault):
        return False
    return not (settings.controllers and issubclass(fault, DropReply | HoldRequest))
