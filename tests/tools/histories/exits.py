"""The events that can explain the exit of node 1."""

from kcontroller_chaos.effects import Exit, Halt
from tests.tools.histories.events import action, at, fault
from tests.tools.histories.service_events import create

BUILT_IN = at(0, "node.started", node=1, writer="node-1")
RESTART = [action(10, "kill", "1"), action(10, "restart", "1")]


def kill(from_s, to_s, **fields):
    return fault(from_s, to_s, Exit(), ends_process=True, **fields)


def disk_fault(from_s, to_s, **fields):
    return fault(from_s, to_s, Halt(), ends_process=True, **fields)


def last_log_dir_fails(t_s, node=1):
    return at(t_s, "broker.log-dir-failed", writer=f"node-{node}")


def registers(t_s, node=1):
    return create(t_s, f"0x{node}", f"/brokers/ids/{node}")
