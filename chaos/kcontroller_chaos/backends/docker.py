"""The `docker` backend. Histories and logs are local files, as with the `process` backend."""

from kcontroller_chaos.backends.process import ProcessRun, start_of
from pytest_kcontroller.cluster.hosts.base import Host
from pytest_kcontroller.cluster.hosts.docker.host import DockerHost
from pytest_kcontroller.cluster.hosts.docker.image import base
from pytest_kcontroller.cluster.hosts.docker.network import proxy_server_choice
from pytest_kcontroller.infra.jvm import java
from pytest_kcontroller.infra.proxy import server
from pytest_kcontroller.infra.proxy.server_choice import ServerChoice
from pytest_kcontroller.infra.zookeeper.container import DEFAULT_IMAGE
from pytest_kcontroller.infra.zookeeper.source import check_zookeeper
from pytest_kcontroller.utils.best_effort import best_effort

__all__ = ("check", "execute", "new_run", "start_of", "versions")


class DockerRun(ProcessRun):
    def _host(self) -> Host:
        return DockerHost()

    def notes(self) -> list[str]:
        with best_effort():
            return self.cluster.host.notes()
        return []

    def describe_mounts(self) -> str | None:
        return self.cluster.host.describe_mounts()


def check(zookeeper_image: str | None, release: str | None = None) -> None:
    proxy_server_choice()
    server.check_packages(ServerChoice("embedded"))  # the node image always includes the embedded server
    check_zookeeper(zookeeper_image or DEFAULT_IMAGE)


def versions(zookeeper_image: str | None, release: str | None = None) -> dict[str, str]:
    proxies = server.versions(proxy_server_choice())
    return {**java.versions(zookeeper_image or DEFAULT_IMAGE), **proxies, "node base": base()}


new_run = DockerRun.new
execute = DockerRun.execute
