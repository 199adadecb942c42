"""Finds the broker that the target `coordinator-of:GROUP` names."""

from contextlib import closing, suppress

from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.records import Client, ClientError
from pytest_kcontroller.cluster.records.connections import Connection
from pytest_kcontroller.cluster.records.groups import fetch_offsets, is_share_group, list_groups
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.model.request_faults import ANY_GROUP

_REQUEST_TIMEOUT_S = 1.0
"""Short, so that a silent broker leaves time to query another while the fault waits for its target."""


async def find_coordinator(cluster: Cluster, group: str) -> int:
    """Returns the group's coordinator. Raises EnvironmentFailure with the reason if no broker matches.

    Kafka names a coordinator for any string, so only committed offsets tell a consumer group from a misspelt name.
    A share group has none, and counts once a member has joined it.
    """
    with closing(Client(cluster, request_timeout_s=scaled(_REQUEST_TIMEOUT_S))) as client:
        if group == ANY_GROUP:
            return await _coordinator_of_any(client)
        coordinator = await _query_brokers(client, group)
        if cluster.process_state(coordinator.node) in (None, PAUSED):
            return coordinator.node  # as for a leader that is down, the caller rejects it or waits for its successor
        offsets = await fetch_offsets(coordinator, group, client.request_timeout_s)
        if not offsets and not await is_share_group(coordinator, group, client.request_timeout_s):
            raise EnvironmentFailure(
                f"the group {group!r} has no committed offsets, so check that this is the application's group.id, "
                "and start the fault after its first commit"
            )
        return coordinator.node


async def _coordinator_of_any(client: Client) -> int:
    """Takes the first group by name. The workers of Kafka Connect have a group too, but read no partition with it."""
    coordinators: dict[str, int] = {}
    for node in client.cluster.running:
        with suppress(ClientError):
            groups = await list_groups(client.connection(node), client.request_timeout_s)
            coordinators |= {group.group_id: node for group in groups if group.protocol_type != "connect"}
    if not coordinators:
        raise EnvironmentFailure("no client has used a consumer group")
    return coordinators[min(coordinators)]


async def _query_brokers(client: Client, group: str) -> Connection:
    """Tries each running broker once, because another fault may have made some unreachable. Raises ClientError."""
    for _ in client.cluster.running[1:]:
        with suppress(ClientError):
            return await client.coordinator(group)
    return await client.coordinator(group)
