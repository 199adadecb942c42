"""The znode invariants of the service in `service_events`, and parts of its history that several tests use."""

from kcontroller_chaos.znode_invariants import (
    ZnodeInvariant,
    ephemeral_back_within,
    failover_within,
    one_owner,
    only_owner_writes,
    owned_after_healing,
    steps_down_within,
    value_never_decreases,
)
from tests.tools.histories.events import Event
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    SESSIONS,
    create,
    fault,
    granted,
    has_session,
    history,
    leads,
    moves,
    printed,
    txn,
)

OWNER, CLAIMANT = one_owner(LEADER)
(WRITES,) = only_owner_writes(LEADER, "/my/data/**")
(EPOCH,) = value_never_decreases("/my/epoch")
(RECREATED,) = ephemeral_back_within("/my/members/*", "5s")
(OWNED,) = owned_after_healing(LEADER)
(FAILOVER,) = failover_within(LEADER, "5s")
(STEPS_DOWN,) = steps_down_within(LEADER, "3s")

NODES = [has_session(0, 0.1, "0xa"), has_session(1, 0.1, "0xb"), has_session(0, 6, "0xc")]
"""Node 0 has session 0xa and then 0xc. Session 0xf belongs to no node."""
LEADING = [granted(0.1, 0, "0xa"), granted(0.1, 1, "0xb"), create(1, "0xa", LEADER)]
CUT = fault(2, 15, "partition:zookeeper")
CLAIM = printed(0, 1.1, leads=LEADER)
AGAIN = granted(5, 0, "0xc")
PAUSED = [*fault(2, 10, "pause"), *moves(6, 6.5)]
IN_ENSEMBLE = {**txn(1.2, "0xf", "create-session"), "zxid": 1 << 32}
CLOSES = [OWNS, CLAIM, txn(5, "0xa", "close-session"), create(5.1, "0xb", LEADER), leads(1, 5.2)]
PASSES = [OWNS, *moves(5, 5.1)]


def steps_down(t_s: float, late_s: float = 0) -> list[Event]:
    return [CLAIM, printed(0, t_s, late_s, follows=LEADER)]


def check(invariant: ZnodeInvariant, events: list[Event], verdict: str, seen: str = "") -> None:
    result = invariant.evaluate(history([], *SESSIONS, *events))
    assert result["verdict"] == verdict, result["seen"]
    assert seen in "; ".join((result["seen"], *result.get("unchecked", ())))
