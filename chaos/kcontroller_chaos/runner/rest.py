"""The end of a run with timed invariants: waits for periodic work, and records whether the cluster has recovered."""

from kcontroller_chaos.analysis.tolerances import QUIET_MARGIN_US
from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.transactions import ZkTxn
from pytest_kcontroller.cluster.capabilities import BROKERS, DISKS
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import INITIAL_DELAY_S
from pytest_kcontroller.model.history import ControllerFailover, FaultHealed, Record, RunRecovery, RunTiming
from pytest_kcontroller.model.history.codes import Reason, Unfinished
from pytest_kcontroller.model.kafka_config import AUTO_LEADER_REBALANCE, LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS
from pytest_kcontroller.runtime.ports import Clock

MAX_INTERVAL_S = 10
"""The longest interval between leader balance checks that a run waits for."""
ROUNDS = 4
"""The cluster must come to rest within this number of quiet periods."""
RECHECKS = 10
"""How many bounds unfinished work gets after the cluster has come to rest."""


async def record_recovery(cluster: Cluster, feed: Feed, clock: Clock, record: Record) -> None:
    """Records `run.recovery` if the run has timed invariants. Call it after the cluster has had time to converge."""
    feed.poll()
    timing = feed.find(lambda event: event["kind"] == RunTiming.kind)
    if timing is None or not cluster.has(BROKERS):
        return
    last_zxid = await _come_to_rest(feed, clock, timing)
    for _ in range(RECHECKS):
        unfinished = await cluster.unfinished()
        if not unfinished:
            break
        await clock.sleep_us(timing["bound_us"])
    else:
        unfinished = await cluster.unfinished()
    messages = {subject: str(why) for subject, why in unfinished.items()}
    codes = {
        subject: str(why.code if isinstance(why, Reason) else Unfinished.OTHER) for subject, why in unfinished.items()
    }
    record(RunRecovery(unfinished=messages, restless=last_zxid, stored=_stored(cluster), codes=codes))


def _stored(cluster: Cluster) -> dict[str, list[str]]:
    if not cluster.has(DISKS):
        return {}
    disks = cluster.capability(DISKS)
    stored: dict[str, list[str]] = {}
    for node in cluster.running:
        stored[str(node)] = []
        for partitions in disks.log_dirs_of(node).values():
            stored[str(node)].extend(partitions)
    return stored


async def _come_to_rest(feed: Feed, clock: Clock, timing: Event) -> int | None:
    """Waits until a balance check, if enabled, has passed without a write. Returns the last zxid if none does."""
    quiet_us = timing["bound_us"] + QUIET_MARGIN_US
    first_check_us = 0
    if AUTO_LEADER_REBALANCE.of(timing["config"]):
        first_check_us = INITIAL_DELAY_S * 1_000_000 + quiet_us
        interval_s = LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS.of(timing["config"])
        if interval_s <= MAX_INTERVAL_S:
            quiet_us += interval_s * 1_000_000
    waits_us = {ZkTxn.kind: quiet_us, FaultHealed.kind: quiet_us, ControllerFailover.kind: first_check_us}
    limit_us = clock.now_us() + first_check_us + ROUNDS * quiet_us + RECHECKS * timing["bound_us"]

    until_us = 0
    seen = 0
    while True:
        position = feed.position
        for event in feed.events[seen:position]:
            if event["kind"] in waits_us:
                until_us = max(until_us, event["t_us"] + waits_us[event["kind"]])
        seen = position

        if until_us <= clock.now_us():
            return None
        if until_us > limit_us:
            return feed.zxid
        await clock.sleep_us(until_us - clock.now_us())
