"""Checks that a campaign with `[drills]` describes an application, and nothing that the drills decide."""

from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.drill_tables import ALLOWED, BASELINE, SEPARATOR
from kcontroller_chaos.campaign.tables import InvalidEntryError
from kcontroller_chaos.workloads.command.workload import Command
from pytest_kcontroller.errors import UsageError

_ADDRESSES = ("bootstrap", "nodes", "security")


def check_drills(campaign: Campaign, document: Mapping[str, Any]) -> None:
    """Raises InvalidEntryError."""
    declared = campaign.drills
    assert declared is not None
    for section in ("faults", "generator", "system", "drill"):
        if section in document:
            hint = "to add a scenario, put it into a drill's own file, and list that in `also`"
            raise InvalidEntryError(section, 0, "", f"a campaign with [drills] cannot have `{section}`", hint)
    commands = [spec.workload for spec in campaign.client_workloads if isinstance(spec.workload, Command)]
    if not commands:
        raise InvalidEntryError("drills", 0, "", "there is no application", 'add a [[workload]] with kind = "command"')

    command = commands[0]
    if not any(map(command.uses, _ADDRESSES)):
        what = "the application does not get the brokers' address, so it would use its own default"
        hint = "put {bootstrap} into its arguments, into a variable of `env`, or into one of `templates`"
        raise InvalidEntryError("drills", 0, "", what, hint)
    if declared.in_order and not (command.expect and all("topic" in entry for entry in command.expect)):
        raise InvalidEntryError("drills", 0, "in_order", "only an output topic shows an order", "remove `in_order`")
    if declared.duplicates != ALLOWED and not (command.expect or command.consumes):
        what = "without an output, no drill can see a duplicate"
        raise InvalidEntryError("drills", 0, "duplicates", what, "name the output, or remove `duplicates`")


def check_is_one_run(campaign: Campaign) -> None:
    """Raises UsageError if it has `[drills]`."""
    if campaign.drills is not None:
        hint = f"run them with `kcontroller campaign run`, or name one, as in {campaign.file}{SEPARATOR}{BASELINE}"
        raise UsageError("this campaign stands for several drills", where=campaign.file, hint=hint)
