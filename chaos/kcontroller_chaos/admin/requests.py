"""Admin actions that send a request to the controller's broker, as Kafka's admin client does, instead of writing znodes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.add_partitions import AddPartitions
from kcontroller_chaos.admin.create_topic import CreateTopic
from kcontroller_chaos.admin.delete_topic import DeleteTopic
from kcontroller_chaos.admin.elect_preferred import ElectPreferred
from kcontroller_chaos.admin.set_config import SetConfig
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin.elections import request_election, select_partitions
from pytest_kcontroller.cluster.admin.requests import add_partitions, check_response, delete_topic
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.wire.messages import (
    CreatableTopic,
    CreateTopicsRequest,
    ListPartitionReassignmentsRequest,
)

TIMEOUT_MS = 1000
"""How long the broker waits for the controller to carry out a request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestCreateTopic(AdminAction):
    """Sends CreateTopics. The broker places the replicas."""

    kind = "request_create_topic"

    topic: str = parameter(help="topic name")
    partitions: int = parameter(1, "number of partitions", least=1, most=10_000)
    replication_factor: int = parameter(1, "replicas per partition", least=1)

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        topic = CreatableTopic(
            name=self.topic,
            num_partitions=self.partitions,
            replication_factor=self.replication_factor,
            assignments=[],
            configs=[],
        )
        (result,) = (
            await cluster.send_to_controller(CreateTopicsRequest(topics=[topic], timeout_ms=TIMEOUT_MS))
        ).topics
        check_response(result.error_code, result.error_message)
        return ()

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]:
        return {self.topic: self.partitions} | dict(topics)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        usual = CreateTopic.generate_random(at, draw)
        return cls(topic=usual.topic, partitions=usual.partitions, replication_factor=usual.replication_factor)


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestDeleteTopic(DeleteTopic):
    """Sends DeleteTopics."""

    kind = "request_delete_topic"
    needs_topic = False

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await delete_topic(cluster, self.topic, TIMEOUT_MS)
        return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestAddPartitions(AddPartitions):
    """Sends CreatePartitions."""

    kind = "request_add_partitions"
    needs_topic = False

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        count = sum(tp.topic == self.topic for tp in (await cluster.tree()).partitions) + self.partitions
        await add_partitions(cluster, self.topic, count, timeout_ms=TIMEOUT_MS)
        return ()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls(topic=at.unchecked_topic(draw), partitions=draw.randint(1, 2))


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestSetConfig(SetConfig):
    """Sends IncrementalAlterConfigs."""

    kind = "request_set_config"
    needs_topic = False

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await self._request(cluster)
        return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestElectPreferred(ElectPreferred):
    """Sends ElectLeaders for the preferred replicas."""

    kind = "request_elect_preferred"

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await request_election(cluster, select_partitions(await cluster.tree(), self.topic), ElectionType.PREFERRED)
        return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestListReassignments(AdminAction):
    """Sends ListPartitionReassignments for all topics."""

    kind = "request_list_reassignments"

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        response = await cluster.send_to_controller(ListPartitionReassignmentsRequest(timeout_ms=TIMEOUT_MS))
        check_response(response.error_code, response.error_message)
        return ()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls()
