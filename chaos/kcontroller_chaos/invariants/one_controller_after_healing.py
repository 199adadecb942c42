"""After healing, exactly one node reports that it is the active controller, and its session owns /controller.

Detects two active controllers, or a `/controller` that names an inactive node.
"""

from dataclasses import replace

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import ZkTreeLine
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._hosting import silent_nodes
from pytest_kcontroller.model.history import ControllerFailover, ControllerResigned


class OneControllerAfterHealing(Invariant):
    name = "one-controller-after-healing"
    kind = LIVENESS
    expected = "exactly one node is the active controller, and its session owns /controller"
    source = "KAFKA-4229, KAFKA-8532: no controller after session expiries"

    def check(self, history: History) -> Verdict:
        tree = history.tree
        if tree is not None and history.has_kafkas_controller:
            return self._by_zookeeper(tree)
        if tree is None or not history.statuses:
            return Verdict.unknown("the run did not finish: no node.status or zk.tree event")
        active = {node: status["session"] for node, status in sorted(history.statuses.items()) if status["active"]}
        owner = tree["controller_owner"]
        if owner is not None and list(active.values()) == [owner]:
            return Verdict.of(len(history.statuses)).except_for(silent_nodes(history))

        named = ", ".join(f"node {node} ({session})" for node, session in active.items()) or "none"
        seen = f"active controllers: {named}; owner of /controller: {owner or 'none'}"
        witness = {"active": sorted(active), "sessions": active, "controller_owner": owner}
        violation = Violation(checks=len(history.statuses), seen=seen, where="the end", witness=witness)

        stale = tuple(node for node, session in active.items() if session != owner)
        found = [replace(violation, aspect="stale", nodes=stale)] if stale else []
        if owner not in active.values():
            changes = history.of(ControllerFailover, ControllerResigned)
            since_us = tree["t_us"]
            if changes and changes[-1]["kind"] == ControllerResigned.kind:
                since_us = changes[-1]["t_us"]
            found.append(replace(violation, aspect="none", stall=(since_us, FOREVER)))
        return first_of(found or [violation], violation.checks)

    @staticmethod
    def _by_zookeeper(tree: ZkTreeLine) -> Verdict:
        """Checks the controller of nodes that report no status: the broker in /controller must be registered."""
        if tree["controller"] in tree["brokers"]:
            return Verdict.of(1)
        seen = f"/controller names {tree['controller']}, but the registered brokers are {tree['brokers']}"
        return Verdict.violated(1, seen=seen, where="the end", witness={"controller": tree["controller"]})
