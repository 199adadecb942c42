"""Events and steps of the consumer `own`, which copies `t` to `out` and is killed at 10 s."""

from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.events import S

SETTING = "`session.timeout.ms`"
RELAY = {"topic": "out", "source": "t"}
BUILT_IN = [engine("node.started", t_us=0, node=0, pid=1)]


def fault(at_s, kind="kill", target="workload:own", status=-9, **fields):
    fields |= {"fault": f"at-{at_s}", "fault_kind": kind, "target": target}
    evidence = {} if kind == "pause" else {"statuses": [status], "exited_us": at_s * S}
    return [
        engine("fault.asked", t_us=at_s * S, **fields),
        engine("fault.applied", t_us=at_s * S, **fields),
        engine("fault.observed", t_us=at_s * S, evidence=evidence, **fields),
        engine("fault.healed", t_us=(at_s + 1) * S, **fields),
    ]


KILL = fault(10)


def broker_fault(at_s, **effect):
    return fault(at_s, target="node:0", node=0, effects=[effect])


def step(f, at_s, **fields):
    return {"id": 1, "workload": "own", "process": 0, "type": "ok", "f": f, "t_us": at_s * S, "topic": "t", **fields}


def consumed(at_s, value="a", **fields):
    return [step("client-consume", at_s, value=value, **fields)]


def sent(at_s):
    return [step("produce", at_s, value="a", type="invoke", workload="source")]


def started(**keys):
    return engine("workload.started", t_us=0, workload="own", name="command", arguments={"expect": [RELAY], **keys})


def stopping(at_s, copies=1, exited=()):
    return engine("workload.stopping", t_us=at_s * S, workload="own", copies=copies, exited_copies=list(exited))
