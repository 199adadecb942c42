"""The `depose` fault, which deletes /controller to force an election.

Evidence: another session deleted the znode while the controller's session was alive.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.feed import Event
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.injection import SESSION, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.zookeeper.session import Delete, ZkError
from pytest_kcontroller.zookeeper.znodes import CONTROLLER


@dataclass(frozen=True, slots=True, kw_only=True)
class Depose(Fault):
    """Deletes /controller while the controller's session stays alive, as an operator does to force an election."""

    kind = "depose"
    example = """\
[[faults]]
kind = "depose"
target = "controller"
at_s = 2
"""
    keeps_session = targets_controller_only = interruptible = True
    claims = (SESSION,)
    needs = (BROKERS, ZNODES)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return ()

    async def inject(self, on: Injection) -> None:
        owner = await on.cluster.owner_of(CONTROLLER)
        if owner != on.session:
            reason = f"it belongs to session {owner:#x}" if owner else "it does not exist"
            raise EnvironmentFailure(
                f"node {on.node} (session {on.session:#x}) does not own /controller: {reason}",
                hint='use target = "controller"',
            )
        try:
            await on.cluster.admin.submit(Delete(CONTROLLER))
        except ZkError as error:
            raise EnvironmentFailure(f"/controller could not be deleted: {error}") from None

    async def observe(self, on: Injection) -> Evidence:
        """Waits until another session deletes /controller, and checks that the controller's session was still alive."""
        event = await on.feed.wait(lambda e: _deletes_controller(e) and e["session"] != hex(on.session), since=on.since)
        closed = on.closed(by_client=True) or on.closed(by_client=False)
        if closed is not None and closed["zxid"] < event["zxid"]:
            raise EnvironmentFailure(f"the session {on.session:#x} of the deposed controller has ended too")
        return {"zxid": event["zxid"], "session": event["session"], "t_us": event["t_us"]}


def _deletes_controller(event: Event) -> bool:
    if event["kind"] != ZkTxn.kind:
        return False
    return any(op["type"] == "delete" and op["path"] == CONTROLLER for op in event.get("ops", ()))
