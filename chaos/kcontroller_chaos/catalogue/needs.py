"""What a campaign must have so that a limit or an invariant has anything to check."""

from enum import Enum

_ADD_COMMAND = "add a `command` workload"


class Need(Enum):
    """A description for errors and notes, and how to meet the need. `campaign.feasibility` checks it."""

    FAULT = "a fault", "add [[faults]] or [generator]"
    TOPIC = "a topic", "add [[topics]]"
    BROKERS = "Kafka brokers as the nodes", "remove [system]"
    CONTROLLERS = "`controllers`", "set it in [cluster]"
    TIMING = "the timed invariants", "remove `timed_invariants = false`"
    RECORDS = "a client that writes records", "add a `produce` workload"
    READER = "a client that reads records", "add a `consume` workload"
    CONSUMES = "a `command` workload with `consumes`", "add one"
    INPUT = "a `command` workload with `consumes`, or with `source` in `expect`", "add one"
    EXPECT = "a `command` workload with `expect`", "add one"
    WRITER = "a `produce` or `command` workload", "add one"
    COMMAND = "a client that prints its operations", _ADD_COMMAND
    FINAL_READ = "a final read", "set `final_command` in a `command` workload"
    CLAIMS = "leadership claims or a client's writes", f"add [system], or {_ADD_COMMAND}"
    LEADER_ZNODE = "a leader znode", "use the target `owner-of:PATH`, or add an invariant such as `one_owner`"
    RESPAWN = "`respawn = true` in [system] or a `command` workload", "set it"

    def __init__(self, description: str, hint: str) -> None:
        self.description = description
        self.hint = hint
