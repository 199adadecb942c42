"""Apache Kafka's brokers under built-in nodes that only control.

The controllers register as brokers do, with the same three listeners, because a Kafka broker finds its controller only
among the live brokers. Only they may write /controller_epoch. An election writes it and /controller in one transaction,
so a Kafka broker's attempt fails as a whole, even while there is no controller.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.security import make_acl, make_digest_acl

from pytest_kcontroller.cluster.admin.session import OPEN_S
from pytest_kcontroller.cluster.base import NodeTable, gather_all
from pytest_kcontroller.cluster.contract import CLIENT_PLANE, DATA_PLANE
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.cluster.nodes.builtin import START_S, BuiltinNode, NodeControl, introduce_to, node_settings
from pytest_kcontroller.cluster.nodes.kafka.nodes import CLIENT, PROBE_S, KafkaNodes
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.kafka_config import AUTO_LEADER_REBALANCE
from pytest_kcontroller.model.process_states import RUNNING
from pytest_kcontroller.model.topic_config import format_config
from pytest_kcontroller.runtime.plugin_guard import CANCEL_GRACE_S, run_in_thread
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import MetadataRequest, MetadataResponse
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH

# The controllers' ZooKeeper user. It only tells them from Kafka's brokers, so the password is no secret.
USER = "controller"
PASSWORD = "controller"


class ControlledKafkaNodes(KafkaNodes):
    """`nodes` has the brokers and the controllers."""

    def __init__(self, context: NodeContext) -> None:
        super().__init__(context)
        self._controllers = NodeTable[BuiltinNode]()

    def providers(self) -> Sequence[object]:
        return (NodeControl(self._controllers),)

    def create(self, node: int) -> SupervisedNode:
        if node not in self._settings.controller_ids:
            return super().create(node)
        links = self._host.links
        settings = replace(
            node_settings(self._context, node),
            controllers=self._settings.controller_ids,
            listeners={name: str(address) for name, address in self._advertised(node).items()},
            also_listen=(links.listen(node, DATA_PLANE),),
            client_listen=links.listen(node, CLIENT_PLANE),
            zookeeper_user=f"{USER}:{PASSWORD}",
            log_dirs=1,
        )
        self._controllers[node] = BuiltinNode(
            settings, self._host.machine(node), self._directory, self._context.on_exit
        )
        return self._controllers[node]

    def _config(self, node: int) -> dict[str, str]:
        """The brokers report the cluster's settings, so they get the controllers' default where Kafka's differs."""
        return {AUTO_LEADER_REBALANCE.name: format_config(AUTO_LEADER_REBALANCE.default), **super()._config(node)}

    async def start_all(self) -> None:
        """The first election creates /controller_epoch, so the controllers start before the brokers."""
        await gather_all([self.restart(node) for node in self._controllers])
        await self._cluster.wait_for_controller(timeout_s=scaled(START_S))
        reserve = partial(_reserve_elections, self._host.zookeeper.connect_string, scaled(OPEN_S))
        await run_in_thread(reserve, grace_s=CANCEL_GRACE_S)
        await super().start_all()

    async def introduce(self, node: int) -> None:
        await super().introduce(node)
        await introduce_to(self._context, list(self._controllers.values()), node)

    async def not_ready_reason(self, node: int) -> str | None:
        return None if node in self._controllers else await super().not_ready_reason(node)

    async def broker_metadata(self, node: int) -> Mapping[str, Any] | None:
        """Connects to the listener itself, so that a fault on the client link does not hide the broker."""
        if self.nodes[node].state() != RUNNING:
            return None
        client = RequestClient(SocketTransport(), self._listeners(node)[CLIENT], client_id="witness")
        request = MetadataRequest(topics=None, allow_auto_topic_creation=False)
        try:
            return metadata_json(await client.request(request, timeout_us=round(scaled(PROBE_S) * 1e6)))
        except ConnectionClosedError:
            return None
        finally:
            client.close()


def metadata_json(response: MetadataResponse) -> dict[str, Any]:
    """Returns the response as `MetadataCache.to_json` would, without the two epochs that clients do not receive."""
    return {
        "controller": None if response.controller_id < 0 else response.controller_id,
        "brokers": {str(broker.node_id): f"{broker.host}:{broker.port}" for broker in response.brokers},
        "partitions": {
            f"{topic.name}-{partition.partition_index}": {
                "leader": partition.leader_id,
                "leader_epoch": partition.leader_epoch,
                "isr": list(partition.isr_nodes),
                "replicas": list(partition.replica_nodes),
            }
            for topic in response.topics
            for partition in topic.partitions
        },
    }


def _reserve_elections(zookeeper: str, timeout_s: float) -> None:
    """Lets everyone read /controller_epoch, and only the controllers write it."""
    acl = [make_acl("world", "anyone", read=True), make_digest_acl(USER, PASSWORD, all=True)]
    client = KazooClient(zookeeper, timeout=timeout_s)
    try:
        client.start(timeout_s)
        client.set_acls_async(CONTROLLER_EPOCH, acl).get(timeout=timeout_s)
    except (KazooException, KazooTimeoutError) as error:
        raise EnvironmentFailure(f"cannot set the ACL of {CONTROLLER_EPOCH}: {error!r}", where=zookeeper) from None
    finally:
        client.stop()
        client.close()
