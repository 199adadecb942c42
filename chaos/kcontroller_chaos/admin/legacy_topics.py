"""Admin actions that create, extend, configure and delete topics as older tools do with `--zookeeper`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.add_partitions import AddPartitions
from kcontroller_chaos.admin.create_topic import MAX_REPLICAS, CreateTopic
from kcontroller_chaos.admin.delete_topic import DeleteTopic
from kcontroller_chaos.admin.situation import Situation, choose
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin import legacy
from pytest_kcontroller.cluster.admin.configs import check_dynamic, configure
from pytest_kcontroller.cluster.admin.reassignments import replica_list_error
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.model.cluster import TopicState
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.model.topic_names import RULE, topic_name_error
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS
from pytest_kcontroller.zookeeper.znodes import delete_topic_path

VERSION_HELP = "format of the topic znode: 1 (before Kafka 2.4) or 2 (before 2.8)"
WITHOUT_CONFIG = 0.3
"""The share of generated topics that have no config znode."""
_SETTINGS = (
    *((UNCLEAN_LEADER_ELECTION.name, value) for value in ("true", "true", "false", "")),
    ("min.insync.replicas", "2"),
    ("retention.ms", "86400000"),
)
"""The config changes that the generator chooses from."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacyCreateTopic(AdminAction):
    """Creates a topic without an id on the given brokers, which need not exist, as `--replica-assignment` does."""

    kind = "legacy_create_topic"
    needs = (BROKERS, ZNODES)

    topic: str = parameter(help="topic name")
    replicas: tuple[int, ...] = parameter(help="broker ids of partition 0; each further partition rotates them")
    partitions: int = parameter(1, "number of partitions", least=1, most=10_000)
    version: int = parameter(1, VERSION_HELP, least=1, most=2)
    config_znode: bool = parameter(default=True, help="false omits the topic's config znode, as Kafka 0.8.0 does")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        topic = TopicState(
            name=self.topic, topic_id=None, partitions=legacy.rotations(self.replicas, range(self.partitions))
        )
        write = partial(legacy.create_topic, topic=topic, version=self.version, config_znode=self.config_znode)
        await cluster.write(f"the topic {self.topic!r} was created", write)
        return ()

    def check_node_ids(self, ids: Sequence[int]) -> tuple[str, str, str] | None:
        why = replica_list_error(self.replicas, self.replicas)
        return None if why is None else ("replicas", why, "list distinct broker ids")

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]:
        return {self.topic: self.partitions} | dict(topics)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        usual = CreateTopic.generate_random(at, draw)
        return cls(
            topic=usual.topic,
            partitions=usual.partitions,
            replicas=at.unchecked_replicas(draw, MAX_REPLICAS),
            version=draw.randint(1, 2),
            config_znode=draw.random() >= WITHOUT_CONFIG,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacyAddPartitions(AddPartitions):
    """Adds partitions by rewriting the topic znode without its id, even during a reassignment or deletion."""

    kind = "legacy_add_partitions"
    needs = (BROKERS, ZNODES)
    needs_topic = False

    version: int = parameter(1, VERSION_HELP, least=1, most=2)

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        write = partial(legacy.add_partitions, name=self.topic, partitions=self.partitions, version=self.version)
        await cluster.write(f"partitions were added to the topic {self.topic!r}", write)
        return ()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Spares the topics of clients: a failover can replace the dropped id, which stops replication (KAFKA-14190)."""
        if (topic := at.unchecked_topic(draw)) in at.with_clients:
            topic = draw.choice(at.without_clients or [at.unknown_topic])
        return cls(topic=topic, partitions=draw.randint(1, 2), version=draw.randint(1, 2))


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacyDeleteTopic(DeleteTopic):
    """Marks a topic for deletion without checking that it exists."""

    kind = "legacy_delete_topic"
    needs = (BROKERS, ZNODES)
    needs_topic = False

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        write = partial(legacy.create_znode, path=delete_topic_path(self.topic))
        await cluster.write(f"the topic {self.topic!r} was marked for deletion", write)
        return ()

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        return None if (why := topic_name_error(self.topic)) is None else ("topic", why, RULE)

    @classmethod
    def possible(cls, at: Situation) -> bool:
        return True

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls(topic=choose(draw, at.generated_names, at.deleted, [at.unknown_topic]))


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacySetConfig(AdminAction):
    """Changes a topic config, and announces it in the notification format of Kafka 0.9 and 0.10.0."""

    kind = "legacy_set_config"
    needs = (BROKERS, ZNODES)

    topic: str = parameter(help="topic name")
    setting: str = parameter(help="name of the setting")
    value: str = parameter(help="new value as a string; empty restores the start-up value")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        write = partial(
            configure, kind=TOPIC_CONFIGS, name=self.topic, setting=self.setting, value=self.value, version=1
        )
        await cluster.write(f"{self.setting} was changed", write)
        return ()

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        return check_dynamic(self.setting, self.value, of_topic=True)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        setting, value = draw.choice(_SETTINGS)
        return cls(topic=at.unchecked_topic(draw), setting=setting, value=value)
