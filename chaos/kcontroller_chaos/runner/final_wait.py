"""The wait at the end of a run, or before a test's check, for the invariants that more time can decide."""

from collections.abc import Sequence

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.programs import without_zookeeper
from kcontroller_chaos.analysis.intervals import merged
from kcontroller_chaos.analysis.ownership.znodes import path_error
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, BACKOFF_FACTOR, FAILOVER_REACTIONS, REACTION_US
from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.schedule import Schedule
from kcontroller_chaos.catalogue.invariants import to_entries
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.znode_invariants import OWNERSHIP_KINDS, ZnodeInvariant, failover_within
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import ProcessExited, RunEnded, SessionGranted
from pytest_kcontroller.runtime.ports import Clock

POLL_US = 100_000


def awaited_in(campaign: Campaign, schedule: Schedule) -> tuple[ZnodeInvariant, ...]:
    """Returns the invariants to wait for. A service's `max_failover_ms` is open as long as `failover_within` would be."""
    limit_ms = campaign.thresholds.max_failover_ms
    if not limit_ms or campaign.program is None:
        return campaign.awaited
    targets = [action.target or "" for action in schedule.actions]
    paths = {target.removeprefix("owner-of:") for target in targets if target.startswith("owner-of:")}
    paths |= {entry["path"] for entry in to_entries(campaign.own_invariants) if entry["kind"] in OWNERSHIP_KINDS}
    awaited = campaign.awaited
    for path in sorted(paths):
        if path_error(path) is None:
            awaited += failover_within(path, limit_ms / 1000)
    return awaited


async def wait_until_decided(
    invariants: Sequence[ZnodeInvariant], feed: Feed, clock: Clock, *, least_s: float, extend_until_us: int
) -> None:
    """Waits until no invariant is pending.

    They get `least_s` or their own limit. If the nodes may take longer to recover, they get that time too, but not
    beyond the run time `extend_until_us`.
    """
    history = _as_if_ended(feed, clock)
    own_limit_s = max(invariant.min_wait_s for invariant in invariants)
    least_us = clock.now_us() + round(scaled(max(least_s, own_limit_s)) * 1e6)
    decidable_us = _recovered_by_us(history) + round(own_limit_s * 1e6)
    deadline_us = max(least_us, min(decidable_us, extend_until_us))
    while clock.now_us() < deadline_us and any(invariant.pending(history) for invariant in invariants):
        await clock.sleep_us(POLL_US)
        history = _as_if_ended(feed, clock)


def _as_if_ended(feed: Feed, clock: Clock) -> History:
    """Returns the history with an end at this moment. Without one, no time would pass while the nodes are silent."""
    feed.poll()
    end = {"kind": RunEnded.kind, "t_us": clock.now_us(), "writer": "engine", "seq": len(feed.events)}
    return build_history([*feed.events, end])


def _recovered_by_us(history: History) -> int:
    """Returns when every lost session has expired, and every node has had the time to reconnect and react."""
    grants = history.of(SessionGranted)
    disruptions_us = [fault.to_us for fault in fault_periods(history) if fault.fired]
    disruptions_us += [exited["t_us"] for exited in history.of(ProcessExited)]
    for node in sorted({grant["node"] for grant in grants}):
        connections_us = [grant["t_us"] for grant in grants if grant["node"] == node]
        disruptions_us += connections_us[1:]
        if backoff_end_us := _backoff_end_us(history, node):
            disruptions_us.append(backoff_end_us)
    if not disruptions_us:
        return 0
    timeout_us: int = max((grant["timeout_ms"] * 1000 for grant in grants), default=0)
    return max(disruptions_us) + AFTERMATH_TIMEOUTS * timeout_us + FAILOVER_REACTIONS * REACTION_US


def _backoff_end_us(history: History, node: int) -> int:
    """Returns when the node tries ZooKeeper again at the latest, or 0 if it was never cut off."""
    end_us = 0
    for from_us, to_us in merged(without_zookeeper(history, node)):
        left_us = max(0, end_us - from_us)
        end_us = to_us + left_us + BACKOFF_FACTOR * (to_us - from_us)
    return end_us
