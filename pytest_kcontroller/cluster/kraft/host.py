"""The local host of Kafka 4. It runs no ZooKeeper: each node's `zk` link leads to the KRaft controller."""

from collections.abc import Sequence
from pathlib import Path

from pytest_kcontroller.cluster.contract import DATA_PLANE
from pytest_kcontroller.cluster.hosts.base import HostConfig, started
from pytest_kcontroller.cluster.hosts.local import LocalHost, short_temp_dir
from pytest_kcontroller.cluster.network.links import Link, Links
from pytest_kcontroller.infra.kafka.metadata_image import MetadataImage
from pytest_kcontroller.infra.kafka.metadata_log import DIRECTORY, MetadataLog
from pytest_kcontroller.infra.supervision.directories import new_directory
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from pytest_kcontroller.model.cluster import Address


class _Links(Links):
    @property
    def peer_planes(self) -> tuple[str, ...]:
        return (DATA_PLANE,)

    def _listen_at(self, link: Link, end: Address) -> str:
        """Brokers find the controller by name too, so its proxies have its port."""
        address = super()._listen_at(link, end)
        return f"{address.rpartition(':')[0]}:{end.port}" if link[2] == "zk" else address


class KraftHost(LocalHost):
    _port: ReservedPort | None = None
    _log: MetadataLog
    _image: MetadataImage

    async def start(self, config: HostConfig) -> None:
        self._config = config
        self._work = new_directory(short_temp_dir())
        self._port = ReservedPort()
        self._log = MetadataLog(config.directory / DIRECTORY)
        self._image = MetadataImage()
        ends = {node: self.zk_link_ends(node) for node in config.settings.ids}
        log = config.logs / "toxiproxy.log"
        settings = config.settings
        self._links = await _Links.start(ends, log=log, seed=settings.seed, by_name=True, secure=settings.is_secure)

    @property
    def controller(self) -> Address:
        return Address("127.0.0.1", started(self._port, "controller").number)

    def zk_link_ends(self, node: int) -> Sequence[Address]:
        return (self.controller,)

    def read_image(self) -> MetadataImage:
        """Returns the state in the controller's log now."""
        for batch in self._log.poll():
            for record in batch.records:
                self._image.apply(record)
        return self._image

    def export_txn_log(self, to: Path) -> None:
        """The controller writes into the run's directory."""

    async def stop(self, keep_log_in: Path | None) -> None:
        try:
            await super().stop(keep_log_in)
        finally:
            if self._port is not None:
                self._port.release()
