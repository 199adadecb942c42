"""Notes the `command` clients that showed no work until the last fault had healed."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from kcontroller_chaos.analysis.clients.records.commands import Application
from kcontroller_chaos.analysis.faults import applied_faults, workload_faults
from kcontroller_chaos.history.read import History


def late_start_notes(history: History, commands: Mapping[str, Application], empty: Collection[str]) -> Iterator[str]:
    """Yields a note for each command that may have started only after the last healing.

    `empty` has the topics that had no record at that time.
    """
    faults = [*applied_faults(history), *workload_faults(history)]
    healed_us = max((fault.to_us for fault in faults), default=None)
    if healed_us is None:
        return
    for name, command in commands.items():
        if not command.has_ready and (sign := _sign_of_late_start(command, healed_us, empty)):
            yield (
                f"{sign} before the last fault had healed, so the workload {name} may have met no fault; "
                "set its `ready` to make the schedule wait for it"
            )


def _sign_of_late_start(command: Application, healed_us: int, empty: Collection[str]) -> str:
    entries = [entry for entry in command.expect if entry.get("messages") != []]
    for entry in entries:
        if all(topic in empty for topic in (entry["topic"], *entry.get("alternatives", ()))):
            return f"{entry['topic']!r} did not grow"
    processed_us = [t_us for times_us in command.processed.values() for t_us in times_us]
    if processed_us and min(processed_us) > healed_us:
        return "no record was processed"
    return ""
