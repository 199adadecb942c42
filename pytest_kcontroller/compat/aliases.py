"""The tables of former names.

A test checks that the manual lists the former keys in `JSON_KEYS`. No test compares the other tables with the manual.
"""

MODULES = {
    "pytest_kcontroller.chaos_fixture": "pytest_kcontroller.fixtures.cluster.chaos",
    "pytest_kcontroller.cluster.api": "pytest_kcontroller.cluster.contract",
    "pytest_kcontroller.cluster.observed": "pytest_kcontroller.cluster.base",
    "pytest_kcontroller.cluster.toxiproxy": "pytest_kcontroller.infra.toxiproxy",
    "pytest_kcontroller.fixtures.chaos": "pytest_kcontroller.fixtures.cluster.chaos",
    "pytest_kcontroller.fixtures.kcluster": "pytest_kcontroller.fixtures.cluster.kcluster",
    "pytest_kcontroller.fixtures.khistory": "pytest_kcontroller.fixtures.cluster.khistory",
    "pytest_kcontroller.fixtures.net": "pytest_kcontroller.fixtures.cluster.net",
    "pytest_kcontroller.fixtures.zookeeper": "pytest_kcontroller.fixtures.zk.zookeeper",
    "pytest_kcontroller.kcluster": "pytest_kcontroller.fixtures.cluster.kcluster",
    "pytest_kcontroller.khistory": "pytest_kcontroller.fixtures.cluster.khistory",
    "pytest_kcontroller.options": "pytest_kcontroller.fixtures.options",
    "pytest_kcontroller.runtime.seams": "pytest_kcontroller.seams",
    "pytest_kcontroller.zookeeper_fixture": "pytest_kcontroller.fixtures.zk.zookeeper",
}
"""Former module -> current module. An entry is all that a move needs; that of a package covers its submodules."""

NAMES = {
    "pytest_kcontroller.errors:EnvironmentError_": "pytest_kcontroller.errors:EnvironmentFailure",
    "kcontroller_chaos.injection:FaultWork": "kcontroller_chaos.injection:Injectable",
    "kcontroller_chaos.checking:is_answered": "kcontroller_chaos.checking:is_request_znode",
    "kcontroller_chaos.checking:controller_named": "kcontroller_chaos.checking:controller_id",
    "kcontroller_chaos.checking:ENDING": "kcontroller_chaos.checking:TERMINATING_ACTIONS",
    "pytest_kcontroller.model.assignment:MOST_LISTED": "pytest_kcontroller.model.assignment:MAX_LISTED",
    "pytest_kcontroller.model.assignment:rejection": "pytest_kcontroller.model.assignment:rejection_reason",
    "pytest_kcontroller.model.cluster:MOST_EPOCH": "pytest_kcontroller.model.cluster:MAX_EPOCH",
    "pytest_kcontroller.model.cluster:MOST_PORT": "pytest_kcontroller.model.cluster:MAX_PORT",
    "pytest_kcontroller.model.cluster:MOST_SESSION_MS": "pytest_kcontroller.model.cluster:MAX_SESSION_MS",
    "pytest_kcontroller.model.cluster:MOST_LOG_DIRS": "pytest_kcontroller.model.cluster:MAX_LOG_DIRS",
    "pytest_kcontroller.model.election:told": "pytest_kcontroller.model.election:default_recipients",
    "pytest_kcontroller.model.kafka_config:MOST": "pytest_kcontroller.model.kafka_config:MAX_INT",
    "pytest_kcontroller.model.kafka_config:MOST_LONG": "pytest_kcontroller.model.kafka_config:MAX_LONG",
    "pytest_kcontroller.model.kafka_config:WrongSetting": "pytest_kcontroller.model.kafka_config:InvalidSetting",
    "pytest_kcontroller.model.kafka_config:find_wrong": "pytest_kcontroller.model.kafka_config:find_invalid",
    "pytest_kcontroller.model.new_partitions:request_of_added": "pytest_kcontroller.model.new_partitions:add_partitions_request",
    "pytest_kcontroller.model.text:LONGEST": "pytest_kcontroller.model.text:MAX_LENGTH",
    "pytest_kcontroller.model.text:MOST_DIGITS": "pytest_kcontroller.model.text:MAX_DIGITS",
    "pytest_kcontroller.model.text:shown": "pytest_kcontroller.model.text:safe_repr",
    "pytest_kcontroller.model.text:in_words": "pytest_kcontroller.model.text:format_value",
    "pytest_kcontroller.model.text:one_of_many": "pytest_kcontroller.model.text:format_item",
    "pytest_kcontroller.model.text:whole_number": "pytest_kcontroller.model.text:int_or_none",
    "pytest_kcontroller.model.topic_names:LONGEST": "pytest_kcontroller.model.topic_names:MAX_LENGTH",
    "pytest_kcontroller.model.topic_names:why_no_topic_name": "pytest_kcontroller.model.topic_names:topic_name_error",
    "pytest_kcontroller.model.toxics:same": "pytest_kcontroller.model.toxics:contains_toxic",
    "pytest_kcontroller.model.turns:Breather": "pytest_kcontroller.model.turns:Yielder",
    "pytest_kcontroller.model.turns:Pieces": "pytest_kcontroller.model.turns:Chunks",
    "pytest_kcontroller.model.turns:PIECE": "pytest_kcontroller.model.turns:CHUNK_SIZE",
    "pytest_kcontroller.model.turns:MOST": "pytest_kcontroller.model.turns:MAX_REQUEST_PARTITIONS",
    "pytest_kcontroller.model.values:maker": "pytest_kcontroller.model.values:fast_constructor",
    "pytest_kcontroller.model.history:FALLEN": "pytest_kcontroller.model.history:PROCESS_EXITED",
    "kcontroller_chaos.injection:Playable": "kcontroller_chaos.injection:Injectable",
    "kcontroller_chaos.injection:NOBODY": "kcontroller_chaos.injection:NO_NODE",
    "kcontroller_chaos.injection:Wrong": "kcontroller_chaos.injection:KeyProblem",
    "kcontroller_chaos.injection:HEALING_S": "kcontroller_chaos.injection:PROGRAM_READY_TIMEOUT_S",
    "kcontroller_chaos.injection:asked": "kcontroller_chaos.injection:asked_event",
    "kcontroller_chaos.injection:whom": "kcontroller_chaos.injection:target_fields",
    "kcontroller_chaos.injection:without_session": "kcontroller_chaos.injection:session_problem",
    "pytest_kcontroller.cluster.base:ObservedCluster": "pytest_kcontroller.cluster.base:BaseCluster",
    "pytest_kcontroller.cluster.capabilities:Powers": "pytest_kcontroller.cluster.capabilities:SimulatorFaults",
    "pytest_kcontroller.cluster.capabilities:POWERS": "pytest_kcontroller.cluster.capabilities:SIMULATOR_FAULTS",
    "pytest_kcontroller.cluster.capabilities:OwnClose": "pytest_kcontroller.cluster.capabilities:SessionClose",
    "pytest_kcontroller.cluster.capabilities:OWN_CLOSE": "pytest_kcontroller.cluster.capabilities:SESSION_CLOSE",
    "pytest_kcontroller.cluster.capabilities:OF_PROGRAMS": "pytest_kcontroller.cluster.capabilities:PROGRAM_CAPABILITIES",
}
"""Former MODULE:NAME -> current MODULE:NAME. The module on the left calls `imports.add_former_names(__name__)`."""

ATTRIBUTES: dict[str, str] = {
    "Invariant.judge": "evaluate",
    "ZnodeInvariant.wrong": "parameter_error",
    "ZnodeInvariant.patience_s": "min_wait_s",
    "HistoryEvent.sentence": "describe",
    "StartError.way_out": "remedy",
    "Fault.look_again": "verify_active",
    "Fault.wrong_at": "check_placement",
    "Fault.also_named": "mode_aliases",
    "Fault.least_nodes": "min_cluster_nodes",
    "Fault.least_zookeepers": "min_zookeeper_servers",
    "Fault.of_controller": "targets_controller_only",
    "Fault.awaits_work": "needs_workload",
    "Fault.costs_session": "may_end_session",
    "Fault.drawn": "generate_random",
    "Fault.statuses": "allowed_exit_statuses",
    "Injectable.look_again": "verify_active",
    "Nodes.fallen": "crashed",
    "Nodes.refused_statuses": "conflict_statuses",
    "Nodes.unready": "not_ready_reason",
    "Coordination.hear_out": "drain_output",
    "Coordination.said_otherwise": "non_json_stdout",
    "Coordination.around": "describe_znodes",
    "Coordination.ask_controller": "send_to_controller",
    "Disks.mend_log_dir": "repair_log_dir",
    "ZooKeepers.mend_zookeeper": "recover_zookeeper",
    "SimulatorFaults.take_back_write": "revert_last_write",
    "KSystem.said": "messages",
    "KSystem.wait_until_said": "wait_for_message",
    "KStub.wait_until_led": "wait_for_leader",
    "KStub.refuse": "reject",
    "KStub.refused": "rejected",
    "KStub.behave": "respond_normally",
    "Action.does": "definition",
    "Action.still_us": "pause_us",
    "AdminSpec.does": "admin_action",
    "FaultSpec.still_ms": "pause_ms",
    "WorkloadSpec.does": "workload",
    "Hunt.mutant_fate": "mutant_result",
    "Mutant.kafkas": "in_kafka",
    "Placement.still_ms": "pause_ms",
    "StoredSchedule.no_room": "no_fault_reason",
    "installed.kafkas": "compat_mutants",
}
"""Former CLASS.NAME -> current name of that method or attribute. The class is decorated with `imports.with_former_names`.

For a function, the entry renames a parameter, and the decorator is `imports.with_former_keywords`.
"""

JSON_KEYS = {"doctor": {"said": "found"}}
"""Command -> former key -> current key. `--json` prints both."""


def with_former_keys(command: str, record: dict[str, object]) -> dict[str, object]:
    """Adds the former keys to a record of this command's `--json` output."""
    return record | {former: record[key] for former, key in JSON_KEYS[command].items() if key in record}
