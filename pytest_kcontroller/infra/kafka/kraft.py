"""The files of a broker or a controller of Kafka 4."""

import hashlib
from dataclasses import dataclass
from typing import ClassVar

from pytest_kcontroller.infra.kafka.broker import BrokerSettings
from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID
from pytest_kcontroller.wire.topic_ids import topic_id_text

CLUSTER_ID = "a2NvbnRyb2xsZXItdGVzdA"
_OF_ZOOKEEPER = ("zookeeper.", "broker.id", "controlled.shutdown.retry.")
"""The prefixes of the settings that the harness gives only older brokers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KraftSettings(BrokerSettings):
    """`config` has the roles, the listeners and the quorum."""

    started: ClassVar[bytes] = b"Kafka Server started (kafka.server.KafkaRaftServer)"

    @property
    def values(self) -> dict[str, str]:
        values = super().values
        kept = {name: value for name, value in values.items() if not name.startswith(_OF_ZOOKEEPER)}
        return {"node.id": str(self.id), **kept}

    def write(self) -> None:
        """Also formats a broker's new or wiped disk, which saves the JVM of kafka-storage.

        A wiped directory keeps its id. With a new one, a partition whose last replica it had would stay offline.
        """
        BrokerSettings.write(self)
        if self.id == CONTROLLER_ID:
            return
        for directory in self.log_directories:
            file = directory / "meta.properties"
            if not (file.exists() or directory.is_file()):  # a file stands for a failed directory
                directory.mkdir(parents=True, exist_ok=True)
                directory_id = topic_id_text(hashlib.sha256(f"{self.id}/{directory.name}".encode()).digest()[:16])
                values = {"version": 1, "cluster.id": CLUSTER_ID, "node.id": self.id, "directory.id": directory_id}
                file.write_text("".join(f"{name}={value}\n" for name, value in values.items()), encoding="ascii")
