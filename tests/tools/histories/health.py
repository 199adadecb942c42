"""Runs of 60 s for the analysis of health: which work a fault suspends, and when."""

from tests.tools.histories.events import S, at, fault, history
from tests.tools.histories.service_events import create, granted, has_session, of_node

NODES = (0, 1, 2)
DURING = [(10, 20)]


def cluster(*events):
    """Returns the history of a run of 60 s, with a session timeout of 3 s."""
    start = [at(0, "run.timing", bound_us=S // 2, scale=1, session_timeout_ms=3000, config={})]
    for node in NODES:
        start.append(of_node(node, 0, "node.started", node=node))
        start.append(has_session(node, 0.5, f"0xa{node}"))
        start.append(create(1 + node, f"0xa{node}", f"/brokers/ids/{node}"))
    return history(*start, create(4, "0xa0", "/controller"), *events, at(60, "run.ended"))


def gaps_s(stretches):
    """Returns the interruptions after the start-up. One without a length only restarts the bound."""
    spans = stretches.within([(5 * S, 60 * S)]).spans
    stops = [5, *(end_us / S for _, end_us in spans)]
    resumptions = [*(start_us / S for start_us, _ in spans), 60]
    return [gap for gap in zip(stops, resumptions, strict=True) if gap not in ((5, 5), (60, 60))]


def on(node, effect, **fields):
    """A fault that lasts for `DURING`."""
    return fault(10, 20, effect, node=node, **fields)


def service(*events):
    """Returns the history of a run of 60 s, with a session timeout of 4 s."""
    return history(granted(1, 1, "0xa"), granted(1, 2, "0xb"), *events, at(60, "run.ended"))
