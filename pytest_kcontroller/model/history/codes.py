"""The reason codes that events and notes record beside their messages. Readers test a code, never a message.

The values are stored with each run, so changing one changes the format of stored runs.
"""

from collections.abc import Iterable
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


class NoteCode(StrEnum):
    """The kinds of notes that some reader treats specially, in `coded_notes` of verdicts.json."""

    NEVER_EXERCISED = "never-exercised"
    UNMEASURED_FIGURE = "unmeasured-figure"
    UNCHECKED_RESPONSES = "unchecked-responses"
    MOSTLY_REJECTED = "mostly-rejected"
    POLICY_BREACH = "policy-breach"
    PRODUCER_ADVICE = "producer-advice"


class Note(str):
    """A note that carries its code, and the `names` of the invariants or figures that it is about."""

    code: NoteCode
    names: tuple[str, ...]

    def __new__(cls, code: NoteCode, text: str, names: Iterable[str] = ()) -> Note:
        note = super().__new__(cls, text)
        note.code = code
        note.names = tuple(names)
        return note

    def __getnewargs__(self) -> tuple[NoteCode, str]:  # type: ignore[override]  # for copy and pickle
        return self.code, str(self)


class Reason(str):
    """A message that carries its code, for functions that return their reasons as strings."""

    code: Unfinished

    def __new__(cls, code: Unfinished, message: str) -> Reason:
        reason = super().__new__(cls, message)
        reason.code = code
        return reason

    def __getnewargs__(self) -> tuple[Unfinished, str]:  # type: ignore[override]  # for copy and pickle
        return self.code, str(self)
