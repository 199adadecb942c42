"""The events that the engine writes in any run, with times in seconds, and the names of the verdicts."""

from typing import Any

from kcontroller_chaos.effects import encode_effect
from kcontroller_chaos.history.read import build_history

S = 1_000_000
HELD = "held"
VIOLATED = "violated"
UNKNOWN = "unknown"
IDLE = "never exercised"
Event = dict[str, Any]


def history(*events, log_error=None):
    numbered = [{"writer": "engine", "seq": seq, **event} for seq, event in enumerate(events)]
    return build_history(numbered, log_error=log_error)


def at(t_s, kind, **fields):
    return {"writer": "engine", "t_us": round(t_s * S), "kind": kind, **fields}


def action(t_s, name, arguments=""):
    return at(t_s, "test.action", action=name, arguments=arguments)


def exits(t_s, node=1, status=1, **fields):
    return at(t_s, "process.exited", node=node, status=status, **fields)


def stall(from_s, to_s, part="harness"):
    period = {"since_us": round(from_s * S), "until_us": round(to_s * S)}
    return at(to_s, "host.stalled", part=part, timeout_ms=3000, **period)


def fault_step(t_s, status, name="f", **fields):
    """One event of a fault."""
    return at(t_s, f"fault.{status}", fault=name, fault_kind="mine", mode=None, target=None, node=1) | fields


def fault(from_s, to_s, *declared, node=1, name="f", end="healed", **asked):
    """The request, application and end of a fault with the declared effects. `asked` has fields of the request."""
    request = {
        "effects": [encode_effect(effect) for effect in declared],
        "nodes": [] if node is None else [node],
        "sessions": [],
    }
    return [
        fault_step(from_s, "asked", name, node=node) | request | asked,
        fault_step(from_s, "applied", name, node=node),
        fault_step(to_s, end, name, node=node),
    ]


def observed_fault(from_s, to_s, *declared, node=1, name="f", evidence=None, **asked):
    """A fault that is observed at once. Its request names the session 0xN of node N, and a zxid in milliseconds."""
    asked = {"sessions": [f"0x{node}"], "zxid": round(from_s * 1000), **asked}
    request, application, healing = fault(from_s, to_s, *declared, node=node, name=name, **asked)
    observation = fault_step(from_s, "observed", name, node=node, evidence=evidence or {})
    return [request, application, observation, healing]
