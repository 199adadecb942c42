"""ghost_broker: a broker registers that nobody can reach, as a wrongly configured host does it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import ClassVar

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.feed import Event
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.errors import EnvironmentError_
from pytest_kcontroller.model.cluster import Address, Broker
from pytest_kcontroller.zookeeper.session import Create, Delete, NoNodeError, ZkError
from pytest_kcontroller.zookeeper.znodes import broker_path, encode_broker

NOWHERE = Address("127.0.0.1", 1)


class GhostBroker:
    ends_session = False
    claims = ()  # what of its node it needs for itself: other drawn faults that need the same are skipped meanwhile
    may_miss = False

    async def inject(self, on: Injection) -> None:
        ghost = Broker(id=_id(on), address=NOWHERE, rack=None, epoch=0)
        try:
            await on.cluster.admin.submit(Create(broker_path(ghost.id), encode_broker(ghost, 0)))
        except ZkError as failed:
            raise EnvironmentError_(f"the ghost could not register: {failed}") from None

    async def observe(self, on: Injection) -> Evidence:
        """The registration in ZooKeeper's log."""

        def registered(event: Event) -> bool:
            ops = event.get("ops", ()) if event["kind"] == "zk.txn" else ()
            return any(op["type"].startswith("create") and op["path"] == broker_path(_id(on)) for op in ops)

        event = await on.feed.wait(registered, since=on.since)
        return {"zxid": event["zxid"], "t_us": event["t_us"]}

    async def heal(self, on: Injection) -> None:
        try:
            await on.cluster.admin.submit(Delete(broker_path(_id(on))))
        except NoNodeError:
            pass  # it never got there

    def within_s(self, on: Injection) -> float:
        return 2.0


def _id(on: Injection) -> int:
    return int(on.parameters["broker"])


@dataclass(frozen=True, slots=True, kw_only=True)
class GhostBrokerFault(Fault):
    kind: ClassVar[str] = "ghost_broker"
    example: ClassVar[str] = '[[faults]]\nkind = "ghost_broker"\nat_s = 2\n'
    work: ClassVar = {"": GhostBroker}
    broker: int = field(default=99, metadata={"help": "the ghost's id"})
