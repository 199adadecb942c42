"""The reason codes that events record beside their messages. A verdict depends on a code, never on a message.

The values are stored in histories, so changing one changes the format of stored runs.
"""

from __future__ import annotations

from enum import StrEnum


class Unfinished(StrEnum):
    """What keeps a cluster from converging, in `run.recovery`."""

    NODES = "nodes"
    CONTROLLER = "controller"
    METADATA = "metadata"
    LEADER = "leader"
    ISR = "isr"
    DELETION = "deletion"
    PREFERRED_ELECTION = "preferred-election"
    REASSIGNMENT = "reassignment"
    TARGET_NOT_IN_SYNC = "target-not-in-sync"
    OTHER = "other"


class Activity(StrEnum):
    """What raised an internal error, in `node.internal-error`. The code of a controller event is the event's name."""

    TASK = "task"
    REQUEST_HANDLER = "request-handler"
    REASSIGNMENT = "reassignment"


class Reason(str):
    """A message that carries its code, for functions that return their reasons as strings."""

    code: Unfinished

    def __new__(cls, code: Unfinished, message: str) -> Reason:
        reason = super().__new__(cls, message)
        reason.code = code
        return reason

    def __getnewargs__(self) -> tuple[Unfinished, str]:  # type: ignore[override]  # for copy and pickle
        return self.code, str(self)
