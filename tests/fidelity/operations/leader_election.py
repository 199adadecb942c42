"""leader_election: the leader that each strategy elects, and the resulting writes and requests."""

import json
from collections.abc import Collection, Mapping
from typing import Any

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.leader import Elections
from pytest_kcontroller.controller.transitions import PartitionState, PartitionTransition
from pytest_kcontroller.model.cluster import NO_LEADER, Address, Assignment, Broker
from pytest_kcontroller.model.election import ElectionReason, default_recipients
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.zookeeper.config_znodes import (
    CONFIG_CHANGE_PREFIX,
    TOPIC_CONFIGS,
    config_path,
    encode_config,
    encode_config_change,
)
from pytest_kcontroller.zookeeper.session import Create
from tests.fidelity.stage import TOPIC, TP, stage, state_dict, state_of
from tests.fidelity.vectors import Vector
from tests.tools.controller_box import ControllerBox

REASONS = {
    "offline": ElectionReason.OFFLINE,
    "reassign": ElectionReason.REASSIGNED,
    "preferred": ElectionReason.PREFERRED,
    "controlled_shutdown": ElectionReason.CONTROLLED_SHUTDOWN,
}
UNCLEAN = UNCLEAN_LEADER_ELECTION.name
BUILTIN = load_plugins(installed=False).selectors_for({})


def observe(vector: Vector) -> dict[str, Any]:
    inputs = vector.inputs
    if "topic_override" in inputs:
        return _configured(inputs)
    if "start_unclean" in inputs:
        return _enabled_later(inputs)
    if inputs["strategy"] == "initialize":
        return _transition(inputs)
    return (_transition(inputs) if "zk" in inputs else {}) | _elect(inputs)


def _elect(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Runs only the election, without ZooKeeper."""
    context = Context(1, 1)
    for broker in _registered(inputs):
        context.register(Broker(id=broker, address=Address("127.0.0.1", 9000 + broker)))
    for broker in inputs.get("shutting_down", ()):
        context.begin_shutdown(broker)
    context.add_topic(TOPIC, None)
    context.assign(TOPIC, {0: _assignment(inputs)})
    state = state_of(inputs.get("zk", inputs))
    context.set_leadership({TP: state})
    elections, reason = Elections(BUILTIN, BUILTIN, lambda event: None), REASONS[inputs["strategy"]]
    ((_, elected),) = elections.elect(context, {TP: state}, reason, [TP] if _unclean(inputs) else ())
    if elected is None:
        recipients = default_recipients(_assignment(inputs), context.table({}), reason)
        return {"leader": None, "recipients": list(recipients), "unclean_election_count_delta": 0}
    return {
        **(state_dict(elected.state) or {}),
        "new_isr": list(elected.state.isr),
        "recipients": list(elected.recipients),
        "unclean_election_count_delta": int(elected.state.leader not in state.isr),
    }


def _transition(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Runs the election through the partition state machine, which writes the state and sends requests."""
    assignment, zk = _assignment(inputs), inputs.get("zk")
    config = {UNCLEAN: _unclean(inputs)}
    with stage(brokers=_registered(inputs), shutting_down=inputs.get("shutting_down", ()), config=config) as on:
        before = None if zk is None else state_of(zk)
        on.place([assignment.replicas], states={} if before is None else {0: before})
        on.context.assign(TOPIC, {0: assignment})
        origin = PartitionState.NEW if before is None else PartitionState.OFFLINE
        on.context.set_partition_state([TP], origin)
        reason = REASONS.get(inputs["strategy"], ElectionReason.OFFLINE)
        online = PartitionTransition(target=PartitionState.ONLINE, cause="test", election=reason)
        rejected = on.box.run(on.term.partitions.transition([TP], online))
        sent, state = on.sent_requests()["leader_and_isr"], None if rejected else on.box.find_state(str(TP))
        return {
            **(state_dict(state) or {"leader": None}),
            "new_isr": None if state is None else list(state.isr),
            "recipients": None if sent is None else sent["brokers"],
            "is_new": None if sent is None else sent["is_new"],
            "state_after": on.context.partition_state(TP).value,
        }


def _configured(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Reports whether unclean election is enabled. The topic configuration overrides the broker default."""
    override = inputs["topic_override"]
    with stage(brokers=[1], config={UNCLEAN: inputs.get("broker_default", False)}) as on:
        on.place([[1]])
        text = override if isinstance(override, str) else json.dumps(override)
        on.box.write(Create(config_path(TOPIC_CONFIGS, TOPIC), encode_config({UNCLEAN: text})))
        effective = on.box.run(on.term.configs.unclean([TOPIC])).get(TOPIC)
        errors = [event["error"] for event in on.box.events("controller.event-failed")]
        return {
            "effective": effective,
            "error": "ConfigException" if effective is None and UNCLEAN in str(errors) else None,
        }


def _enabled_later(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Enables unclean election after the leader, the only ISR member, has died."""
    dead, out_of_sync = 2, 3
    with ControllerBox(brokers=(out_of_sync,), config={UNCLEAN: inputs["start_unclean"]}) as box:
        box.create_topic(TOPIC, [[dead, out_of_sync]], states={0: state_of({"leader": dead, "isr": [dead]})})
        box.start()
        before, epoch = box.state(str(TP)).leader, box.controller.epoch
        box.write(Create(config_path(TOPIC_CONFIGS, TOPIC), encode_config({UNCLEAN: "true"})))
        box.write(Create(CONFIG_CHANGE_PREFIX, encode_config_change(TOPIC_CONFIGS, TOPIC), sequence=True))
        led = (before, box.state(str(TP)).leader) == (NO_LEADER, out_of_sync) and box.controller.epoch == epoch
        success = "the live non-ISR replica, without a controller change"
        return {"leader": success if led else f"{before}, then {box.state(str(TP)).leader}"}


def _registered(inputs: Mapping[str, Any]) -> Collection[int]:
    for key in ("registered", "live_or_shutting_down", "live"):
        if key in inputs:
            return [*inputs[key], *(b for b in inputs.get("shutting_down", ()) if b not in inputs[key])]
    return inputs.get("shutting_down", ())


def _assignment(inputs: Mapping[str, Any]) -> Assignment:
    """Returns the vector's `target` replicas if it has them (all others are being removed), otherwise its `assignment`."""
    return Assignment(tuple(inputs["target"] if "target" in inputs else inputs["assignment"]))


def _unclean(inputs: Mapping[str, Any]) -> bool:
    return bool(inputs.get("unclean", inputs.get("allow_unclean", False)))
