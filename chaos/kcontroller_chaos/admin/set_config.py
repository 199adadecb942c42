"""The `set_config` admin action, which writes znodes as Kafka's older tools do."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation, choose
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.broker.clients.configs import Resource
from pytest_kcontroller.broker.clients.incremental_alter_configs import Operation
from pytest_kcontroller.cluster.admin.configs import check_dynamic, configure
from pytest_kcontroller.cluster.admin.requests import check_response
from pytest_kcontroller.cluster.capabilities import REPORTS, ZNODES
from pytest_kcontroller.cluster.contract import REQUEST_S, Cluster
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.kafka.config import is_dynamic_only_in_kafka
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.model.kafka_names import KAFKA_4_TOPIC_NAMES
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.model.topic_config import TOPIC_KEYS
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import AlterableConfig, AlterConfigsResource, IncrementalAlterConfigsRequest
from pytest_kcontroller.zookeeper.config_znodes import BROKER_CONFIGS, DEFAULT, TOPIC_CONFIGS

_GENERATED = (UNCLEAN_LEADER_ELECTION,)
"""The boolean settings that the generator changes for any topic."""
_OF_RECORDS = {
    "min.insync.replicas": ("1", "1", "1", "2", "2", "2", "3", "3", ""),
    "flush.messages": ("1", "3", ""),
    "flush.ms": ("0", "300", ""),
    "max.message.bytes": ("300", "5000", ""),
    "message.timestamp.type": ("LogAppendTime", "CreateTime"),
}
"""The topic configs that the generator changes if clients use a topic. Each value is equally likely."""
OF_RECORDS = 0.8
"""The share of such changes."""
FOR_ALL_TOPICS = 0.25
"""The share of those that set the brokers' default."""
SAME_SETTING = 0.5
"""The share of those that revise the last change."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetConfig(AdminAction):
    """Changes a topic config, or a dynamic setting of all brokers. docs/3-reference/nodes.md lists them."""

    kind = "set_config"
    needs_topic = True

    setting: str = parameter(help="name of the setting")
    value: str = parameter(help="new value as a string; empty restores the start-up value")
    topic: str = parameter("", "topic name; empty sets the default for topics without an override")

    @property
    def needs_kafka(self) -> bool:
        """Whether only Apache Kafka brokers have the setting."""
        return self.setting in KAFKA_4_TOPIC_NAMES if self.topic else is_dynamic_only_in_kafka(self.setting)

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await self._check_release(cluster)
        if self.needs_kafka or not cluster.has(ZNODES):  # only a broker can validate the first
            await self._request(cluster)
            return ()
        kind, name = (TOPIC_CONFIGS, self.topic) if self.topic else (BROKER_CONFIGS, DEFAULT)
        write = partial(configure, kind=kind, name=name, setting=self.setting, value=self.value)
        await cluster.write(f"{self.setting} was changed", write)
        return ()

    async def _check_release(self, cluster: Cluster) -> None:
        """Raises UsageError for a name that Kafka would store and ignore. Other checks report what no release takes."""
        invalid = None
        if not self.topic:
            invalid = cluster.find_missing_setting(self.setting)
        elif self.value and check_dynamic(self.setting, self.value, of_topic=True) is None:
            invalid = await cluster.find_invalid_topic_config({self.setting: self.value})
        if invalid is not None:
            raise UsageError(invalid.what, hint=invalid.hint)

    async def _request(self, cluster: Cluster) -> None:
        if self.needs_kafka and cluster.has(REPORTS):  # only built-in nodes report
            what = f"built-in nodes do not support the Kafka setting {self.setting!r}"
            raise UsageError(what, hint="use the backend that runs Apache Kafka brokers")
        operation = Operation.SET if self.value else Operation.DELETE
        resource = AlterConfigsResource(
            resource_type=int(Resource.TOPIC if self.topic else Resource.BROKER),
            resource_name=self.topic,
            configs=[AlterableConfig(name=self.setting, config_operation=int(operation), value=self.value or None)],
        )
        request = IncrementalAlterConfigsRequest(resources=[resource], validate_only=False)
        send = partial(_send_to_broker, cluster) if cluster.controllers else cluster.send_to_controller
        (result,) = (await send(request)).responses
        check_response(result.error_code, result.error_message)

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        return None if self.needs_kafka else check_dynamic(self.setting, self.value, of_topic=bool(self.topic))

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        if at.with_clients and draw.random() < OF_RECORDS:
            return cls._for_records(at, draw)
        topic = choose(draw, [""], at.names)
        return cls(setting=draw.choice(_GENERATED).name, value=draw.choice(["true", "false", ""]), topic=topic)

    @classmethod
    def _for_records(cls, at: Situation, draw: Random) -> Self:
        changes = [(name, value) for name, values in _OF_RECORDS.items() for value in values]
        topic = "" if draw.random() < FOR_ALL_TOPICS else draw.choice(at.with_clients)
        if isinstance(last := at.latest(SetConfig), SetConfig) and draw.random() < SAME_SETTING:
            same = [(name, value) for name, value in changes if last.setting in (name, TOPIC_KEYS[name].synonym)]
            if same:
                topic = last.topic
                changes = [change for change in same if change[1] != last.value]
        name, value = draw.choice(changes)
        return cls(setting=name if topic else TOPIC_KEYS[name].synonym, value=value, topic=topic)


async def _send_to_broker[R: Response](cluster: Cluster, message: Request[R]) -> R:
    """Like `send_to_controller`, for a request that only Kafka's brokers can validate. Any of them serves it."""
    registered = (await cluster.tree()).brokers
    usable = [node for node in cluster.running if node in registered and cluster.process_state(node) != PAUSED]
    if not usable:
        raise UsageError("no broker is running and registered")
    broker = str(usable[0])
    client = RequestClient(*cluster.route(broker, broker), client_id="admin")
    try:
        return await client.request(message, timeout_us=round(scaled(REQUEST_S) * 1e6))
    except ConnectionClosedError as error:
        raise EnvironmentFailure(f"node {broker} did not respond: {error}") from None
    finally:
        client.close()
