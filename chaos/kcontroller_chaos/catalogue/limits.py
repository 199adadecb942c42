"""The upper limits that `[thresholds]` accepts.

To add one, add a row to `LIMITS` and a field to `Thresholds`. `evaluation.limits` compares it with its figure.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_chaos.catalogue.key import Key
from kcontroller_chaos.catalogue.needs import Need


@dataclass(frozen=True, slots=True)
class Limit:
    """An upper limit on one of the `figures` of verdicts.json."""

    figure: str
    subject: str
    unit: str
    needs: tuple[Need, ...]
    """What a campaign must have so that a run can measure the figure."""
    needs_elections: bool = False
    """Whether the figure comes from the elections that built-in nodes record."""
    program: bool | None = False
    """Whether only runs with `[system]` have the figure (True), only other runs (False), or both (None)."""

    @property
    def name(self) -> str:
        """The key in `[thresholds]`, and the name of the invariant that checks it."""
        return f"max_{self.figure}"

    @property
    def key(self) -> Key:
        key = Key(self.name, "number", f"upper limit on {self.subject}", unit=self.unit, minimum=0)
        if self in LOSS_LIMITS:
            default = "0 with `[system]`" if self is WRITE_LOSS_LIMIT else "0"
            return replace(key, help=f"{key.help}; default: {default}; inf means no limit", accepts_inf=True)
        return key


LOSS_LIMIT = Limit(
    "records_lost", "the acknowledged records that are lost, whatever the cause", "records", (Need.RECORDS,)
)
WRITE_LOSS_LIMIT = Limit(
    "writes_lost",
    "the acknowledged writes that the final read does not return",
    "writes",
    (Need.FINAL_READ, Need.COMMAND),
    program=None,
)
LOSS_LIMITS = (LOSS_LIMIT, WRITE_LOSS_LIMIT)
"""The only limits with a default. `default_limit` says which of them a campaign gets."""
DEFAULT_LOSS_LIMIT = "default_loss_limit"
"""The key of `[campaign]` that applies this default. `defaults` of run.json says whether it applies to the run."""

LIMITS = (
    Limit(
        "recovery_ms",
        "each election after a fault, without the wait for a session to expire",
        "ms",
        (Need.FAULT,),
        needs_elections=True,
    ),
    Limit("leaderless_partition_s", "the time without a leader, summed over all partitions", "s", (Need.TOPIC,)),
    LOSS_LIMIT,
    Limit(
        "offsets_rewritten",
        "the records that a consumer read and that are then replaced or removed",
        "records",
        (Need.RECORDS, Need.READER),
    ),
    Limit("records_duplicated", "the extra copies of records in the final logs", "records", (Need.RECORDS,)),
    Limit("records_reprocessed", "the times that your consumers process a record again", "records", (Need.CONSUMES,)),
    Limit(
        "client_unavailable_s",
        "the total time in which writing clients were not served",
        "s",
        (Need.WRITER,),
        program=None,
    ),
    Limit("longest_outage_s", "each wait of producers until a partition acknowledges a write", "s", (Need.WRITER,)),
    Limit(
        "failover_ms",
        "the time from the failure of a leader until the next owner",
        "ms",
        (Need.FAULT, Need.LEADER_ZNODE),
        program=True,
    ),
    WRITE_LOSS_LIMIT,
    Limit(
        "respawns", "the restarts by `respawn`, over all nodes and clients", "respawns", (Need.RESPAWN,), program=None
    ),
    Limit(
        "unexplained_respawns",
        "the restarts by `respawn` that no fault explains",
        "respawns",
        (Need.RESPAWN,),
        program=None,
    ),
    Limit(
        "values_duplicated",
        "the values that one `read` returns more than once",
        "values",
        (Need.COMMAND,),
        program=None,
    ),
    Limit(
        "stale_reads",
        "the reads that lack a value that was stored before they began",
        "reads",
        (Need.COMMAND,),
        program=None,
    ),
    Limit(
        "values_never_written",
        "the values that a `read` returns and no client wrote",
        "values",
        (Need.COMMAND,),
        program=None,
    ),
    Limit(
        "failed_writes_stored",
        "the writes that ended in `fail` and that a `read` returns",
        "writes",
        (Need.COMMAND,),
        program=None,
    ),
    Limit(
        "consumer_recovery_s",
        "the time from each healing until your consumers have worked again in every partition",
        "s",
        (Need.FAULT, Need.INPUT),
    ),
    Limit("consumer_lag", "the due messages that one of your consumers has yet to handle", "messages", (Need.INPUT,)),
    Limit("rebalances", "the rebalances of your consumers' groups", "rebalances", (Need.INPUT,)),
    Limit("commits_rewound", "your consumers' commits of a lower offset than before", "commits", (Need.INPUT,)),
    Limit(
        "aborted_inputs_handled",
        "the inputs of an aborted transaction that your consumers have handled",
        "messages",
        (Need.FAULT, Need.INPUT),
    ),
)
OUTAGE_LIMITS = ("max_longest_outage_s", "max_client_unavailable_s")
"""A campaign with one of these limits and without `[system]` is a gate."""


def default_limit(*, program: bool) -> Limit:
    """Returns the limit that defaults to 0 in a campaign with or without `[system]`."""
    return WRITE_LOSS_LIMIT if program else LOSS_LIMIT


def limits_in(thresholds: Mapping[str, Any]) -> dict[Limit, Any]:
    """Returns the limits that are set, with their values."""
    return {limit: value for limit in LIMITS if (value := thresholds.get(limit.name)) is not None}
