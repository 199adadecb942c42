"""The `set_config` admin action, which writes znodes as Kafka's older tools do."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation, choose
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin.configs import check_dynamic, configure
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.zookeeper.config_znodes import BROKER_CONFIGS, DEFAULT, TOPIC_CONFIGS

_GENERATED = (UNCLEAN_LEADER_ELECTION,)
"""The boolean settings that the generator changes. Another entry would change the schedule of existing seeds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetConfig(AdminAction):
    """Changes a topic config, or a dynamic setting of all brokers. docs/nodes.md lists them."""

    kind = "set_config"

    setting: str = parameter(help="name of the setting")
    value: str = parameter(help="new value as a string; empty restores the start-up value")
    topic: str = parameter("", "topic name; empty sets the default for topics without an override")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        kind, name = (TOPIC_CONFIGS, self.topic) if self.topic else (BROKER_CONFIGS, DEFAULT)
        write = partial(configure, kind=kind, name=name, setting=self.setting, value=self.value)
        await cluster.write(f"{self.setting} was changed", write)
        return ()

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        return check_dynamic(self.setting, self.value, of_topic=bool(self.topic))

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        topic = choose(draw, [""], at.names)
        return cls(setting=draw.choice(_GENERATED).name, value=draw.choice(["true", "false", ""]), topic=topic)
