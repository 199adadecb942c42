"""The files of a broker or a controller of Kafka 4."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from pytest_kcontroller.infra.kafka.broker import BrokerSettings
from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID

CLUSTER_ID = "a2NvbnRyb2xsZXItdGVzdA"
_OF_ZOOKEEPER = ("zookeeper.", "broker.id", "controlled.shutdown.retry.")
"""The prefixes of the settings that the harness gives only older brokers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KraftSettings(BrokerSettings):
    """`config` has the roles, the listeners and the quorum."""

    started: ClassVar[bytes] = b"Kafka Server started (kafka.server.KafkaRaftServer)"

    @property
    def values(self) -> dict[str, str]:
        values = super(KraftSettings, self).values
        kept = {name: value for name, value in values.items() if not name.startswith(_OF_ZOOKEEPER)}
        return {"node.id": str(self.id), **kept}

    def write(self) -> None:
        """Also formats a broker's new or wiped disk, which saves the JVM of kafka-storage."""
        BrokerSettings.write(self)
        for directory in self.log_directories if self.id != CONTROLLER_ID else ():
            file = directory / "meta.properties"
            if not (file.exists() or directory.is_file()):  # a file stands for a failed directory
                directory.mkdir(parents=True, exist_ok=True)
                file.write_text(f"version=1\ncluster.id={CLUSTER_ID}\nnode.id={self.id}\n", encoding="ascii")
