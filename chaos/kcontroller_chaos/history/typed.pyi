# Generated from the classes of history events by `make generated`. Do not edit. See typed.py.

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Literal, Protocol, ReadOnly, TypedDict, overload

from kcontroller_chaos.history import transactions
from pytest_kcontroller.model import history
from pytest_kcontroller.model.history.event import HistoryEvent

class Line(TypedDict):
    writer: ReadOnly[str]
    seq: ReadOnly[int]
    t_us: ReadOnly[int]

class AnswerLostLine(Line):
    kind: ReadOnly[Literal["answer.lost"]]
    point: ReadOnly[str]

class BrokerAnsweredClientLine(Line):
    kind: ReadOnly[Literal["broker.answered-client"]]
    api: ReadOnly[str]
    znode: ReadOnly[str]
    holds: ReadOnly[Mapping[str, Any]]

class BrokerBecomeFollowerLine(Line):
    kind: ReadOnly[Literal["broker.become-follower"]]
    epoch: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class BrokerBecomeLeaderLine(Line):
    kind: ReadOnly[Literal["broker.become-leader"]]
    epoch: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class BrokerControlledShutdownLine(Line):
    kind: ReadOnly[Literal["broker.controlled-shutdown"]]
    done: ReadOnly[bool]
    tries: ReadOnly[int]
    remaining: ReadOnly[list[str]]
    why: ReadOnly[str | None]

class BrokerIsrChangedLine(Line):
    kind: ReadOnly[Literal["broker.isr-changed"]]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class BrokerLogDirFailedLine(Line):
    kind: ReadOnly[Literal["broker.log-dir-failed"]]
    file: ReadOnly[str]
    code: ReadOnly[str]
    why: ReadOnly[str]

class BrokerLogDirOfflineLine(Line):
    kind: ReadOnly[Literal["broker.log-dir-offline"]]
    directory: ReadOnly[str]
    partitions: ReadOnly[list[str]]
    file: ReadOnly[str]
    code: ReadOnly[str]
    why: ReadOnly[str]

class BrokerLogTruncatedLine(Line):
    kind: ReadOnly[Literal["broker.log-truncated"]]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]
    leader_epoch: ReadOnly[int]
    from_offset: ReadOnly[int]
    to_offset: ReadOnly[int]
    high_watermark: ReadOnly[int]

class BrokerMetadataLine(Line):
    kind: ReadOnly[Literal["broker.metadata"]]
    epoch: ReadOnly[int]
    controller: ReadOnly[int]
    brokers: ReadOnly[list[int]]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class BrokerStopReplicaLine(Line):
    kind: ReadOnly[Literal["broker.stop-replica"]]
    epoch: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class ClockSteppedLine(Line):
    kind: ReadOnly[Literal["clock.stepped"]]
    step_us: ReadOnly[int]
    since_us: ReadOnly[int]
    until_us: ReadOnly[int]
    after_zxid: ReadOnly[int]
    until_zxid: ReadOnly[int]

class ControllerControlledShutdownLine(Line):
    kind: ReadOnly[Literal["controller.controlled-shutdown"]]
    broker: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    epoch: ReadOnly[int]
    relieved: ReadOnly[Mapping[str, int]]
    remaining: ReadOnly[list[str]]
    zxid: ReadOnly[int]

class ControllerElectedLine(Line):
    kind: ReadOnly[Literal["controller.elected"]]
    epoch: ReadOnly[int]
    epoch_version: ReadOnly[int]
    session: ReadOnly[str]

class ControllerEventFailedLine(Line):
    kind: ReadOnly[Literal["controller.event-failed"]]
    event: ReadOnly[str]
    error: ReadOnly[str]
    exception: ReadOnly[str]

class ControllerFailoverLine(Line):
    kind: ReadOnly[Literal["controller.failover"]]
    epoch: ReadOnly[int]
    partitions: ReadOnly[int]
    duration_us: ReadOnly[int]
    zxid: ReadOnly[int]

class ControllerFencedLine(Line):
    kind: ReadOnly[Literal["controller.fenced"]]
    epoch: ReadOnly[int]
    paths: ReadOnly[list[str]]
    count: ReadOnly[int]

class ControllerResignedLine(Line):
    kind: ReadOnly[Literal["controller.resigned"]]
    epoch: ReadOnly[int]
    reason: ReadOnly[str]
    failover_error: ReadOnly[str]

class ControllerStateChangeFailedLine(Line):
    kind: ReadOnly[Literal["controller.state-change-failed"]]
    epoch: ReadOnly[int]
    machine: ReadOnly[str]
    target: ReadOnly[str]
    cause: ReadOnly[str]
    count: ReadOnly[int]
    failed: ReadOnly[Mapping[str, str]]

class CrashPointReachedLine(Line):
    kind: ReadOnly[Literal["crash-point.reached"]]
    fault: ReadOnly[str]
    node: ReadOnly[int]
    phase: ReadOnly[str]
    step: ReadOnly[str]

class FaultAppliedLine(Line):
    kind: ReadOnly[Literal["fault.applied"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]

class FaultAskedLine(Line):
    kind: ReadOnly[Literal["fault.asked"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    nodes: ReadOnly[list[int]]
    sessions: ReadOnly[list[str]]
    zxid: ReadOnly[int]
    ends_process: ReadOnly[bool]
    statuses: ReadOnly[list[int]]
    parameters: ReadOnly[Mapping[str, Any]]
    effects: ReadOnly[list[dict[str, Any]] | None]

class FaultHealedLine(Line):
    kind: ReadOnly[Literal["fault.healed"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]

class FaultNotAppliedLine(Line):
    kind: ReadOnly[Literal["fault.not-applied"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    why: ReadOnly[str]

class FaultNotHealedLine(Line):
    kind: ReadOnly[Literal["fault.not-healed"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    why: ReadOnly[str]

class FaultNotLastingLine(Line):
    kind: ReadOnly[Literal["fault.not-lasting"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    why: ReadOnly[str]

class FaultNotObservedLine(Line):
    kind: ReadOnly[Literal["fault.not-observed"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    why: ReadOnly[str]

class FaultObservedLine(Line):
    kind: ReadOnly[Literal["fault.observed"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    evidence: ReadOnly[dict[str, Any]]

class FaultSkippedLine(Line):
    kind: ReadOnly[Literal["fault.skipped"]]
    fault: ReadOnly[str]
    fault_kind: ReadOnly[str]
    mode: ReadOnly[str | None]
    target: ReadOnly[str | None]
    node: ReadOnly[int | None]
    session: ReadOnly[str | None]
    why: ReadOnly[str]

class HealthCheckedLine(Line):
    kind: ReadOnly[Literal["health.checked"]]
    invariant: ReadOnly[str]
    after_healing: ReadOnly[bool]
    since_us: ReadOnly[int]
    status: ReadOnly[int | None]
    problem: ReadOnly[str]
    log: ReadOnly[str]
    provisional: ReadOnly[bool]

class HoldReachedLine(Line):
    kind: ReadOnly[Literal["hold.reached"]]
    point: ReadOnly[str]

class HoldReleasedLine(Line):
    kind: ReadOnly[Literal["hold.released"]]
    point: ReadOnly[str]

class HostDiskFullLine(Line):
    kind: ReadOnly[Literal["host.disk-full"]]
    directory: ReadOnly[str]
    since_us: ReadOnly[int]

class HostNoteLine(Line):
    kind: ReadOnly[Literal["host.note"]]
    why: ReadOnly[str]

class HostOverloadLine(Line):
    kind: ReadOnly[Literal["host.overload"]]
    session: ReadOnly[str]
    zxid: ReadOnly[int]

class HostStalledLine(Line):
    kind: ReadOnly[Literal["host.stalled"]]
    part: ReadOnly[str]
    since_us: ReadOnly[int]
    until_us: ReadOnly[int]
    timeout_ms: ReadOnly[int]

class KraftBatchLine(Line):
    kind: ReadOnly[Literal["kraft.batch"]]
    time_ms: ReadOnly[int]
    records: ReadOnly[list[dict[str, Any]]]

class KraftTreeLine(Line):
    kind: ReadOnly[Literal["kraft.tree"]]
    controller: ReadOnly[int | None]
    controller_owner: ReadOnly[str | None]
    epoch: ReadOnly[int]
    brokers: ReadOnly[list[int]]
    partitions: ReadOnly[list[Mapping[str, Any]]]
    deleting: ReadOnly[list[str]]
    electing: ReadOnly[list[str]]
    requested: ReadOnly[Mapping[str, list[int]]]

class LeaderAnsweredLine(Line):
    kind: ReadOnly[Literal["leader.answered"]]
    leader: ReadOnly[int]
    epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class LeaderElectedLine(Line):
    kind: ReadOnly[Literal["leader.elected"]]
    epoch: ReadOnly[int]
    reason: ReadOnly[str]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class LinkNoteLine(Line):
    kind: ReadOnly[Literal["link.note"]]
    fault: ReadOnly[str]
    why: ReadOnly[str]

class MutantCountsLine(Line):
    kind: ReadOnly[Literal["mutant.counts"]]
    mutant: ReadOnly[str]
    counts: ReadOnly[Mapping[str, int]]

class NodeInternalErrorLine(Line):
    kind: ReadOnly[Literal["node.internal-error"]]
    doing: ReadOnly[str]
    error: ReadOnly[str]
    raised_at: ReadOnly[str]
    code: ReadOnly[str]

class NodeMetadataLine(Line):
    kind: ReadOnly[Literal["node.metadata"]]
    node: ReadOnly[int]
    metadata: ReadOnly[Mapping[str, Any]]

class NodeReadyLine(Line):
    kind: ReadOnly[Literal["node.ready"]]
    node: ReadOnly[int]
    why: ReadOnly[str]
    exited: ReadOnly[bool]

class NodeRefusedRequestLine(Line):
    kind: ReadOnly[Literal["node.refused-request"]]
    why: ReadOnly[str]
    needs_kafka: ReadOnly[bool]
    of_group: ReadOnly[bool]

class NodeRespawnedLine(Line):
    kind: ReadOnly[Literal["node.respawned"]]
    node: ReadOnly[int]

class NodeStartedLine(Line):
    kind: ReadOnly[Literal["node.started"]]
    node: ReadOnly[int]
    pid: ReadOnly[int]

class NodeStatusLine(Line):
    kind: ReadOnly[Literal["node.status"]]
    node: ReadOnly[int]
    active: ReadOnly[bool]
    epoch: ReadOnly[int]
    session: ReadOnly[str | None]
    phase: ReadOnly[str]
    stray_logs: ReadOnly[list[str]]

class NodeStoppingLine(Line):
    kind: ReadOnly[Literal["node.stopping"]]
    node: ReadOnly[int]
    pid: ReadOnly[int]
    error: ReadOnly[str]

class PluginBreachLine(Line):
    kind: ReadOnly[Literal["plugin.breach"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str | None]
    rule: ReadOnly[str]
    topic: ReadOnly[str]
    partition: ReadOnly[int | None]
    why: ReadOnly[str]
    result: ReadOnly[str]
    traceback: ReadOnly[str]
    input: ReadOnly[str]
    timeout_s: ReadOnly[float]

class PluginChosenLine(Line):
    kind: ReadOnly[Literal["plugin.chosen"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str | None]
    module: ReadOnly[str]
    choice: ReadOnly[str]
    builtin: ReadOnly[bool]
    strict_policies: ReadOnly[bool]
    note: ReadOnly[str]

class PluginJudgedLine(Line):
    kind: ReadOnly[Literal["plugin.judged"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str | None]
    situations: ReadOnly[Mapping[str, int]]
    with_choice: ReadOnly[int]
    situations_with_choice: ReadOnly[Mapping[str, int]]

class PluginRuleFailedLine(Line):
    kind: ReadOnly[Literal["plugin.rule-failed"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str | None]
    topic: ReadOnly[str]
    why: ReadOnly[str]
    traceback: ReadOnly[str]
    input: ReadOnly[str]
    timeout_s: ReadOnly[float]

class ProcessExitedLine(Line):
    kind: ReadOnly[Literal["process.exited"]]
    node: ReadOnly[int]
    status: ReadOnly[int]
    logged: ReadOnly[str]

class ProduceDisturbedLine(Line):
    kind: ReadOnly[Literal["produce.disturbed"]]
    point: ReadOnly[str]
    partitions: ReadOnly[list[str]]
    error: ReadOnly[str | None]

class ProgramEndedLine(Line):
    kind: ReadOnly[Literal["program.ended"]]
    node: ReadOnly[int]
    last: ReadOnly[list[str]]
    alive_us: ReadOnly[int | None]

class ProgramPrintedLine(Line):
    kind: ReadOnly[Literal["program.printed"]]
    node: ReadOnly[int]
    otherwise: ReadOnly[str]

class ProgramSaidLine(Line):
    kind: ReadOnly[Literal["program.said"]]
    node: ReadOnly[int]
    said: ReadOnly[Mapping[str, Any]]
    since_us: ReadOnly[int]
    at_us: ReadOnly[int | None]

class ReassignmentFailedLine(Line):
    kind: ReadOnly[Literal["reassignment.failed"]]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    target: ReadOnly[list[int]]
    why: ReadOnly[str]

class ReassignmentRequestedLine(Line):
    kind: ReadOnly[Literal["reassignment.requested"]]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    target: ReadOnly[list[int]]

class RecoveryInterruptedLine(Line):
    kind: ReadOnly[Literal["recovery.interrupted"]]
    fault: ReadOnly[str]
    node: ReadOnly[int]
    by: ReadOnly[str]

class ReplicasDeletedLine(Line):
    kind: ReadOnly[Literal["replicas.deleted"]]
    broker: ReadOnly[int]
    epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class ReplicasReassignedLine(Line):
    kind: ReadOnly[Literal["replicas.reassigned"]]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    epoch: ReadOnly[int]
    replicas: ReadOnly[list[int]]
    adding: ReadOnly[list[int]]
    removing: ReadOnly[list[int]]

class RequestDisturbedLine(Line):
    kind: ReadOnly[Literal["request.disturbed"]]
    fault: ReadOnly[str]
    node: ReadOnly[int]
    request: ReadOnly[str]
    version: ReadOnly[int]
    client_id: ReadOnly[str]
    partitions: ReadOnly[list[str]]
    treatment: ReadOnly[str]
    error: ReadOnly[str | None]

class RunAuditedLine(Line):
    kind: ReadOnly[Literal["run.audited"]]
    invariant: ReadOnly[str]
    checks: ReadOnly[int]
    findings: ReadOnly[list[Mapping[str, Any]]]
    error: ReadOnly[str]
    unchecked: ReadOnly[list[str]]
    obligations: ReadOnly[Mapping[str, Any]]

class RunConfigLine(Line):
    kind: ReadOnly[Literal["run.config"]]
    scale: ReadOnly[float]
    config: ReadOnly[Mapping[str, Any]]

class RunControllersLine(Line):
    kind: ReadOnly[Literal["run.controllers"]]
    nodes: ReadOnly[list[int]]

class RunEndedLine(Line):
    kind: ReadOnly[Literal["run.ended"]]

class RunFailedLine(Line):
    kind: ReadOnly[Literal["run.failed"]]
    error: ReadOnly[str]
    of_workload: ReadOnly[bool]
    workload: ReadOnly[str]
    limit: ReadOnly[str]

class RunKafkaLine(Line):
    kind: ReadOnly[Literal["run.kafka"]]

class RunKraftLine(Line):
    kind: ReadOnly[Literal["run.kraft"]]
    controller: ReadOnly[int]

class RunRecoveryLine(Line):
    kind: ReadOnly[Literal["run.recovery"]]
    unfinished: ReadOnly[Mapping[str, str]]
    restless: ReadOnly[int | None]
    stored: ReadOnly[Mapping[str, list[str]]]
    codes: ReadOnly[Mapping[str, str]]

class RunStartedLine(Line):
    kind: ReadOnly[Literal["run.started"]]

class RunTimingLine(Line):
    kind: ReadOnly[Literal["run.timing"]]
    bound_us: ReadOnly[int]
    scale: ReadOnly[float]
    session_timeout_ms: ReadOnly[int]
    config: ReadOnly[Mapping[str, Any]]

class ScheduleDelayedLine(Line):
    kind: ReadOnly[Literal["schedule.delayed"]]
    action: ReadOnly[str]
    waited_s: ReadOnly[float]

class SelectorBadAnswerLine(Line):
    kind: ReadOnly[Literal["selector.bad-answer"]]
    plugin: ReadOnly[str]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    why: ReadOnly[str]
    reason: ReadOnly[str]
    traceback: ReadOnly[str]
    input: ReadOnly[str]
    timeout_s: ReadOnly[float]

class SelectorCalledLine(Line):
    kind: ReadOnly[Literal["selector.called"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str]
    calls: ReadOnly[int]

class SelectorDefinesPreferredLine(Line):
    kind: ReadOnly[Literal["selector.defines-preferred"]]
    plugin: ReadOnly[str]

class SelectorDifferedLine(Line):
    kind: ReadOnly[Literal["selector.differed"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str]
    epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class SelectorNoLeaderLine(Line):
    kind: ReadOnly[Literal["selector.no-leader"]]
    plugin: ReadOnly[str]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    candidate: ReadOnly[int]
    affected: ReadOnly[int]
    partitions: ReadOnly[list[str]]

class SelectorPreferredLine(Line):
    kind: ReadOnly[Literal["selector.preferred"]]
    epoch: ReadOnly[int]
    topics: ReadOnly[Mapping[str, Mapping[str, list[Any]]]]

class SelectorReadUndeclaredLine(Line):
    kind: ReadOnly[Literal["selector.read-undeclared"]]
    plugin: ReadOnly[str]
    input: ReadOnly[str]

class SelectorWaitedLine(Line):
    kind: ReadOnly[Literal["selector.waited"]]
    epoch: ReadOnly[int]

class SelectorWaitingLine(Line):
    kind: ReadOnly[Literal["selector.waiting"]]
    epoch: ReadOnly[int]
    brokers: ReadOnly[list[int]]

class SessionGrantedLine(Line):
    kind: ReadOnly[Literal["session.granted"]]
    node: ReadOnly[int]
    session: ReadOnly[str]
    timeout_ms: ReadOnly[int]

class SessionMovedLine(Line):
    kind: ReadOnly[Literal["session.moved"]]
    node: ReadOnly[int]
    session: ReadOnly[str]
    server: ReadOnly[int | None]

class StrategyBadAnswerLine(Line):
    kind: ReadOnly[Literal["strategy.bad-answer"]]
    plugin: ReadOnly[str]
    topic: ReadOnly[str]
    why: ReadOnly[str]
    traceback: ReadOnly[str]
    input: ReadOnly[str]
    timeout_s: ReadOnly[float]

class StrategyCalledLine(Line):
    kind: ReadOnly[Literal["strategy.called"]]
    plugin: ReadOnly[str]
    topic: ReadOnly[str]

class TestActionLine(Line):
    kind: ReadOnly[Literal["test.action"]]
    action: ReadOnly[str]
    arguments: ReadOnly[str]
    targets: ReadOnly[list[str]]
    options: ReadOnly[Mapping[str, str]]

class TopicDeletionCompleteLine(Line):
    kind: ReadOnly[Literal["topic-deletion.complete"]]
    epoch: ReadOnly[int]
    topics: ReadOnly[list[str]]
    replicas: ReadOnly[Mapping[str, list[int]]]

class TrafficAssignedLine(Line):
    kind: ReadOnly[Literal["traffic.assigned"]]
    group: ReadOnly[str]
    client_id: ReadOnly[str]
    member: ReadOnly[str]
    partitions: ReadOnly[list[str]]

class TrafficAwaitedLine(Line):
    kind: ReadOnly[Literal["traffic.awaited"]]
    workloads: ReadOnly[list[str]]
    written: ReadOnly[list[str]]
    healed_us: ReadOnly[int]
    since_us: ReadOnly[int]

class TrafficCommittedLine(Line):
    kind: ReadOnly[Literal["traffic.committed"]]
    group: ReadOnly[str]
    offsets: ReadOnly[Mapping[str, int]]

class TrafficFetchBeganLine(Line):
    kind: ReadOnly[Literal["traffic.fetch-began"]]
    client_id: ReadOnly[str]
    offsets: ReadOnly[Mapping[str, int]]

class TrafficFetchedLine(Line):
    kind: ReadOnly[Literal["traffic.fetched"]]
    client_id: ReadOnly[str]
    first: ReadOnly[Mapping[str, int]]
    last: ReadOnly[Mapping[str, int]]

class TrafficJoinedLine(Line):
    kind: ReadOnly[Literal["traffic.joined"]]
    group: ReadOnly[str]
    client_id: ReadOnly[str]
    generation: ReadOnly[int]
    session_timeout_ms: ReadOnly[int | None]

class TrafficProducedLine(Line):
    kind: ReadOnly[Literal["traffic.produced"]]
    client_id: ReadOnly[str]
    acks: ReadOnly[int]
    idempotent: ReadOnly[bool]
    transactional: ReadOnly[bool]
    sent: ReadOnly[Mapping[str, int]]
    acknowledged: ReadOnly[Mapping[str, int]]
    ends: ReadOnly[Mapping[str, int]]

class TrafficRequestsLine(Line):
    kind: ReadOnly[Literal["traffic.requests"]]
    client_id: ReadOnly[str]
    requests: ReadOnly[Mapping[str, int]]

class TriggerMissedLine(Line):
    kind: ReadOnly[Literal["trigger.missed"]]
    trigger: ReadOnly[str]
    waited_s: ReadOnly[float]

class WorkloadAwaitedLine(Line):
    kind: ReadOnly[Literal["workload.awaited"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]
    healed_us: ReadOnly[int]
    since_us: ReadOnly[int]

class WorkloadCrashedLine(Line):
    kind: ReadOnly[Literal["workload.crashed"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]
    status: ReadOnly[int]
    output: ReadOnly[list[str]]
    log: ReadOnly[str]

class WorkloadExitedLine(Line):
    kind: ReadOnly[Literal["workload.exited"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]

class WorkloadProcessEndedLine(Line):
    kind: ReadOnly[Literal["workload.process-ended"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]
    status: ReadOnly[int | None]
    logs: ReadOnly[Mapping[str, list[str]]]

class WorkloadProcessStartedLine(Line):
    kind: ReadOnly[Literal["workload.process-started"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]

class WorkloadRespawnedLine(Line):
    kind: ReadOnly[Literal["workload.respawned"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]
    status: ReadOnly[int]
    log: ReadOnly[str]

class WorkloadRestartedLine(Line):
    kind: ReadOnly[Literal["workload.restarted"]]
    workload: ReadOnly[str]
    copy: ReadOnly[int]
    status: ReadOnly[int]
    fault: ReadOnly[str]

class WorkloadStartedLine(Line):
    kind: ReadOnly[Literal["workload.started"]]
    workload: ReadOnly[str]
    name: ReadOnly[str]
    arguments: ReadOnly[Mapping[str, Any]]
    request_timeout_s: ReadOnly[float | None]
    session_timeout_ms: ReadOnly[int | None]

class WorkloadStoppingLine(Line):
    kind: ReadOnly[Literal["workload.stopping"]]
    workload: ReadOnly[str]
    copies: ReadOnly[int]
    exited_copies: ReadOnly[list[int]]

class ZkCommitDelayedLine(Line):
    kind: ReadOnly[Literal["zk.commit-delayed"]]
    zxid: ReadOnly[int]
    pending_us: ReadOnly[int]

class ZkStateLine(Line):
    kind: ReadOnly[Literal["zk.state"]]
    state: ReadOnly[str]
    session: ReadOnly[str]

class ZkTreeLine(Line):
    kind: ReadOnly[Literal["zk.tree"]]
    controller: ReadOnly[int | None]
    controller_owner: ReadOnly[str | None]
    epoch: ReadOnly[int]
    brokers: ReadOnly[list[int]]
    partitions: ReadOnly[list[Mapping[str, Any]]]
    deleting: ReadOnly[list[str]]
    electing: ReadOnly[list[str]]
    requested: ReadOnly[Mapping[str, list[int]]]

class ZkTxnLine(Line):
    kind: ReadOnly[Literal["zk.txn"]]
    zxid: ReadOnly[int]
    session: ReadOnly[str]
    cxid: ReadOnly[int]
    time_ms: ReadOnly[int]
    type: ReadOnly[str]
    error: ReadOnly[int | None]
    ops: ReadOnly[list[dict[str, Any]]]
    restated: ReadOnly[bool | None]

class BrokerBecomeFollowerRow(Line):
    kind: ReadOnly[Literal["broker.become-follower"]]
    epoch: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]
    leader_epoch: ReadOnly[int]

class BrokerBecomeLeaderRow(Line):
    kind: ReadOnly[Literal["broker.become-leader"]]
    epoch: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]
    leader_epoch: ReadOnly[int]

class BrokerIsrChangedRow(Line):
    kind: ReadOnly[Literal["broker.isr-changed"]]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    isr: ReadOnly[list[int]]
    partition_epoch: ReadOnly[int]

class BrokerMetadataRow(Line):
    kind: ReadOnly[Literal["broker.metadata"]]
    epoch: ReadOnly[int]
    controller: ReadOnly[int]
    brokers: ReadOnly[list[int]]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]
    leader_epoch: ReadOnly[int]
    isr: ReadOnly[list[int]]
    partition_epoch: ReadOnly[int]

class BrokerStopReplicaRow(Line):
    kind: ReadOnly[Literal["broker.stop-replica"]]
    epoch: ReadOnly[int]
    broker_epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader_epoch: ReadOnly[int]
    delete: ReadOnly[bool]
    refused: ReadOnly[int]

class LeaderAnsweredRow(Line):
    kind: ReadOnly[Literal["leader.answered"]]
    leader: ReadOnly[int]
    epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader_epoch: ReadOnly[int]

class LeaderElectedRow(Line):
    kind: ReadOnly[Literal["leader.elected"]]
    epoch: ReadOnly[int]
    reason: ReadOnly[str]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]
    leader_epoch: ReadOnly[int]
    isr: ReadOnly[list[int]]

class ReplicasDeletedRow(Line):
    kind: ReadOnly[Literal["replicas.deleted"]]
    broker: ReadOnly[int]
    epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]

class SelectorDifferedRow(Line):
    kind: ReadOnly[Literal["selector.differed"]]
    plugin: ReadOnly[str]
    reason: ReadOnly[str]
    epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]

class SelectorPreferredRow(Line):
    kind: ReadOnly[Literal["selector.preferred"]]
    epoch: ReadOnly[int]
    topic: ReadOnly[str]
    partition: ReadOnly[int]
    leader: ReadOnly[int]

class _Lines(Protocol):
    @overload
    def __call__(self, kind: type[history.AnswerLost], /) -> tuple[AnswerLostLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerAnsweredClient], /) -> tuple[BrokerAnsweredClientLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerBecomeFollower], /) -> tuple[BrokerBecomeFollowerLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerBecomeLeader], /) -> tuple[BrokerBecomeLeaderLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerControlledShutdown], /) -> tuple[BrokerControlledShutdownLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerIsrChanged], /) -> tuple[BrokerIsrChangedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerLogDirFailed], /) -> tuple[BrokerLogDirFailedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerLogDirOffline], /) -> tuple[BrokerLogDirOfflineLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerLogTruncated], /) -> tuple[BrokerLogTruncatedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerMetadata], /) -> tuple[BrokerMetadataLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.BrokerStopReplica], /) -> tuple[BrokerStopReplicaLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ClockStepped], /) -> tuple[ClockSteppedLine, ...]: ...
    @overload
    def __call__(
        self, kind: type[history.ControllerControlledShutdown], /
    ) -> tuple[ControllerControlledShutdownLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ControllerElected], /) -> tuple[ControllerElectedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ControllerEventFailed], /) -> tuple[ControllerEventFailedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ControllerFailover], /) -> tuple[ControllerFailoverLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ControllerFenced], /) -> tuple[ControllerFencedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ControllerResigned], /) -> tuple[ControllerResignedLine, ...]: ...
    @overload
    def __call__(
        self, kind: type[history.ControllerStateChangeFailed], /
    ) -> tuple[ControllerStateChangeFailedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.CrashPointReached], /) -> tuple[CrashPointReachedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultApplied], /) -> tuple[FaultAppliedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultAsked], /) -> tuple[FaultAskedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultHealed], /) -> tuple[FaultHealedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultNotApplied], /) -> tuple[FaultNotAppliedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultNotHealed], /) -> tuple[FaultNotHealedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultNotLasting], /) -> tuple[FaultNotLastingLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultNotObserved], /) -> tuple[FaultNotObservedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultObserved], /) -> tuple[FaultObservedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.FaultSkipped], /) -> tuple[FaultSkippedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HealthChecked], /) -> tuple[HealthCheckedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HoldReached], /) -> tuple[HoldReachedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HoldReleased], /) -> tuple[HoldReleasedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HostDiskFull], /) -> tuple[HostDiskFullLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HostNote], /) -> tuple[HostNoteLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HostOverload], /) -> tuple[HostOverloadLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.HostStalled], /) -> tuple[HostStalledLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.KraftBatch], /) -> tuple[KraftBatchLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.KraftTree], /) -> tuple[KraftTreeLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.LeaderAnswered], /) -> tuple[LeaderAnsweredLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.LeaderElected], /) -> tuple[LeaderElectedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.LinkNote], /) -> tuple[LinkNoteLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.MutantCounts], /) -> tuple[MutantCountsLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeInternalError], /) -> tuple[NodeInternalErrorLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeMetadata], /) -> tuple[NodeMetadataLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeReady], /) -> tuple[NodeReadyLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeRefusedRequest], /) -> tuple[NodeRefusedRequestLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeRespawned], /) -> tuple[NodeRespawnedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeStarted], /) -> tuple[NodeStartedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeStatus], /) -> tuple[NodeStatusLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.NodeStopping], /) -> tuple[NodeStoppingLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.PluginBreach], /) -> tuple[PluginBreachLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.PluginChosen], /) -> tuple[PluginChosenLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.PluginJudged], /) -> tuple[PluginJudgedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.PluginRuleFailed], /) -> tuple[PluginRuleFailedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ProcessExited], /) -> tuple[ProcessExitedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ProduceDisturbed], /) -> tuple[ProduceDisturbedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ProgramEnded], /) -> tuple[ProgramEndedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ProgramPrinted], /) -> tuple[ProgramPrintedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ProgramSaid], /) -> tuple[ProgramSaidLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ReassignmentFailed], /) -> tuple[ReassignmentFailedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ReassignmentRequested], /) -> tuple[ReassignmentRequestedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RecoveryInterrupted], /) -> tuple[RecoveryInterruptedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ReplicasDeleted], /) -> tuple[ReplicasDeletedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ReplicasReassigned], /) -> tuple[ReplicasReassignedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RequestDisturbed], /) -> tuple[RequestDisturbedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunAudited], /) -> tuple[RunAuditedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunConfig], /) -> tuple[RunConfigLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunControllers], /) -> tuple[RunControllersLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunEnded], /) -> tuple[RunEndedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunFailed], /) -> tuple[RunFailedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunKafka], /) -> tuple[RunKafkaLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunKraft], /) -> tuple[RunKraftLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunRecovery], /) -> tuple[RunRecoveryLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunStarted], /) -> tuple[RunStartedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.RunTiming], /) -> tuple[RunTimingLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ScheduleDelayed], /) -> tuple[ScheduleDelayedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorBadAnswer], /) -> tuple[SelectorBadAnswerLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorCalled], /) -> tuple[SelectorCalledLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorDefinesPreferred], /) -> tuple[SelectorDefinesPreferredLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorDiffered], /) -> tuple[SelectorDifferedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorNoLeader], /) -> tuple[SelectorNoLeaderLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorPreferred], /) -> tuple[SelectorPreferredLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorReadUndeclared], /) -> tuple[SelectorReadUndeclaredLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorWaited], /) -> tuple[SelectorWaitedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SelectorWaiting], /) -> tuple[SelectorWaitingLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SessionGranted], /) -> tuple[SessionGrantedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.SessionMoved], /) -> tuple[SessionMovedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.StrategyBadAnswer], /) -> tuple[StrategyBadAnswerLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.StrategyCalled], /) -> tuple[StrategyCalledLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TestAction], /) -> tuple[TestActionLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TopicDeletionComplete], /) -> tuple[TopicDeletionCompleteLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficAssigned], /) -> tuple[TrafficAssignedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficAwaited], /) -> tuple[TrafficAwaitedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficCommitted], /) -> tuple[TrafficCommittedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficFetchBegan], /) -> tuple[TrafficFetchBeganLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficFetched], /) -> tuple[TrafficFetchedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficJoined], /) -> tuple[TrafficJoinedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficProduced], /) -> tuple[TrafficProducedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TrafficRequests], /) -> tuple[TrafficRequestsLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.TriggerMissed], /) -> tuple[TriggerMissedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadAwaited], /) -> tuple[WorkloadAwaitedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadCrashed], /) -> tuple[WorkloadCrashedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadExited], /) -> tuple[WorkloadExitedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadProcessEnded], /) -> tuple[WorkloadProcessEndedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadProcessStarted], /) -> tuple[WorkloadProcessStartedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadRespawned], /) -> tuple[WorkloadRespawnedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadRestarted], /) -> tuple[WorkloadRestartedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadStarted], /) -> tuple[WorkloadStartedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.WorkloadStopping], /) -> tuple[WorkloadStoppingLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ZkCommitDelayed], /) -> tuple[ZkCommitDelayedLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ZkState], /) -> tuple[ZkStateLine, ...]: ...
    @overload
    def __call__(self, kind: type[history.ZkTree], /) -> tuple[ZkTreeLine, ...]: ...
    @overload
    def __call__(self, kind: type[transactions.ZkTxn], /) -> tuple[ZkTxnLine, ...]: ...
    @overload
    def __call__(self, *kinds: str | type[HistoryEvent]) -> tuple[Mapping[str, Any], ...]: ...

class _Rows(Protocol):
    @overload
    def __call__(self, kind: type[history.BrokerBecomeFollower], /) -> Iterator[BrokerBecomeFollowerRow]: ...
    @overload
    def __call__(self, kind: type[history.BrokerBecomeLeader], /) -> Iterator[BrokerBecomeLeaderRow]: ...
    @overload
    def __call__(self, kind: type[history.BrokerIsrChanged], /) -> Iterator[BrokerIsrChangedRow]: ...
    @overload
    def __call__(self, kind: type[history.BrokerMetadata], /) -> Iterator[BrokerMetadataRow]: ...
    @overload
    def __call__(self, kind: type[history.BrokerStopReplica], /) -> Iterator[BrokerStopReplicaRow]: ...
    @overload
    def __call__(self, kind: type[history.LeaderAnswered], /) -> Iterator[LeaderAnsweredRow]: ...
    @overload
    def __call__(self, kind: type[history.LeaderElected], /) -> Iterator[LeaderElectedRow]: ...
    @overload
    def __call__(self, kind: type[history.ReplicasDeleted], /) -> Iterator[ReplicasDeletedRow]: ...
    @overload
    def __call__(self, kind: type[history.SelectorDiffered], /) -> Iterator[SelectorDifferedRow]: ...
    @overload
    def __call__(self, kind: type[history.SelectorPreferred], /) -> Iterator[SelectorPreferredRow]: ...
    @overload
    def __call__(self, *kinds: str | type[HistoryEvent]) -> Iterator[Mapping[str, Any]]: ...

def returns_lines(method: Callable[..., tuple[Mapping[str, Any], ...]]) -> _Lines: ...
def yields_rows(method: Callable[..., Iterator[Mapping[str, Any]]]) -> _Rows: ...
