"""Without auto.leader.rebalance.enable, the controller elects preferred leaders only on request.

Checked with the timed invariants, because it needs the settings that they record.
"""

from kcontroller_chaos.analysis.facts.periods import RequestPeriod
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.operations import COMMAND
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants._timed import TimedInvariant
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import AdminInvoke, HealthChecked, LeaderElected, RunRecovery, WorkloadStarted
from pytest_kcontroller.model.kafka_config import AUTO_LEADER_REBALANCE
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION

NOT_ELECTING = (
    "add_node",
    "add_partitions",
    "cancel_reassignment",
    "create_topic",
    "delete_topic",
    "elect_preferred",
    "elect_unclean",
    "reassign",
    "set_config",
    "withdraw_request",
    "request_add_partitions",
    "request_create_topic",
    "request_delete_topic",
    "request_list_reassignments",
    "request_set_config",
    "legacy_",
    "execute_plan",
)
"""The prefixes of the admin actions that send no ElectLeaders request for a preferred election."""


class RebalanceOnlyIfEnabled(TimedInvariant):
    name = "rebalance-only-if-enabled"
    kind = SAFETY
    expected = "with automatic rebalancing disabled, no preferred leader is elected without a request"
    source = "kafka.controller.KafkaController.onControllerFailover (auto.leader.rebalance.enable)"

    def check_timed(self, history: History) -> Verdict:
        if not history.of(RunRecovery) or any(event["name"] == COMMAND for event in history.of(WorkloadStarted)):
            return Verdict.of(0, "the requests of a test or of a user's client are not recorded")
        if AUTO_LEADER_REBALANCE.of(health(history).config):
            return Verdict.of(0, "automatic rebalancing is enabled")
        requests = [request for request in facts_of(history).requests if request.opened.path == PREFERRED_ELECTION]
        for event in history.of(LeaderElected):
            t_us = event["t_us"]
            if event["reason"] != ElectionReason.PREFERRED:
                continue
            if any(check["since_us"] <= t_us <= check["t_us"] for check in history.of(HealthChecked)):
                continue  # its command may have requested the election
            earlier_actions = (invoke["action"] for invoke in history.of(AdminInvoke) if invoke["t_us"] <= t_us)
            if any(not action.startswith(NOT_ELECTING) for action in earlier_actions):
                why = "in which an admin action may have requested an election"
                return Verdict.of(0, f"preferred leaders were elected at {seconds(t_us)}, in a run {why}")
            if not any(_may_act_on(request, event["epoch"], t_us) for request in requests):
                seen = f"the controller of epoch {event['epoch']} elected preferred leaders without a request"
                witness = {"t_us": t_us, "writer": event["writer"]}
                return Verdict.violated(1, seen=seen, where=f"{t_us / 1e6:.3f} s", witness=witness)
        return Verdict.of(1)


def _may_act_on(request: RequestPeriod, epoch: int, t_us: int) -> bool:
    """A controller may act on a request that it has read until it has deleted that request itself."""
    if request.opened.epoch > epoch or request.start_us > t_us:
        return False
    if request.closed is None:
        return True
    if request.closed.epoch < epoch:
        return False  # it was gone before this controller's election
    return request.closed.own != epoch or t_us <= request.end_us
