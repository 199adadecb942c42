"""Finds a run in which too little of the user's applications was checked for it to hold."""

from collections.abc import Collection

from kcontroller_chaos.analysis.clients.applications.activity import activities, relayed_activity
from kcontroller_chaos.analysis.clients.applications.consumers import FIRST_SCHEMA
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.history.operations import CLIENT_CONSUME, CLIENT_PRODUCE, READ, WRITE
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import FaultApplied, RunEnded, TrafficProduced
from pytest_kcontroller.model.history.relay import TrafficAwaited

ONLY_COMMITS = "consumers-process-records"
"""The entry of `may_be_unused` that accepts a consumer which shows only commits."""
NO_CHECK = "producers-recover"
"""The one that accepts a run none of whose commands is checked."""
_EXAMPLE = 'expect = [{source = "INPUT", topic = "OUTPUT"}]'


def unchecked_application(history: History, accepted: Collection[str], *, is_drill: bool = False) -> str:
    """Says what was not checked in a run on brokers, unless `may_be_unused` has `accepted` that.

    A drill asks of a silent producer only that it produces again.
    """
    commands = applications(history)
    if not commands or history.schema < FIRST_SCHEMA or not history.of(RunEnded):
        return ""
    printed = {name: set[str]() for name in commands}
    succeeded = {name: set[str]() for name in commands}
    for (name, _), activity in activities(history).items():
        printed[name] |= activity.printed
        succeeded[name] |= activity.succeeded

    for name, command in commands.items():
        sources = {entry.get("source") for entry in command.expect}
        topics = [topic for topic in command.consumes if topic not in sources]
        if topics and CLIENT_CONSUME not in succeeded[name] and ONLY_COMMITS not in accepted:
            what = f"the consumer {command.describe(name)} showed only its commits in {topics[0]!r}"
            why = "which do not prove that nothing was lost"
            return f"{what}, {why}; add {_EXAMPLE} or an entry with a `command`, {_accept(ONLY_COMMITS)}"

    has_checked_steps = any(steps & {CLIENT_PRODUCE, WRITE, READ} for steps in printed.values())
    if has_checked_steps or any(command.consumes or command.expect for command in commands.values()):
        return ""
    if NO_CHECK in accepted:
        return ""
    name, command = next(iter(commands.items()))
    if is_drill:
        return _unchecked_producer(history, command.describe(name))
    what = f"nothing checked the records of {command.describe(name)}"
    return f"{what}; add {_EXAMPLE}, print `produce` steps, {_accept(NO_CHECK)}"


def _unchecked_producer(history: History, who: str) -> str:
    if not relayed_activity(history.of(TrafficProduced)).acknowledgements:
        return f"{who} wrote nothing to Kafka; check its address, and name its input if it has one"
    if history.of(FaultApplied) and not history.of(TrafficAwaited):
        return f"{who} had exited before the end, so nothing shows that it can produce after the faults"
    return ""


def _accept(name: str) -> str:
    return f'or accept that with may_be_unused = ["{name}"] under [thresholds]'
