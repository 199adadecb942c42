"""Runs of the backend whose nodes are containers: histories, logs and ZooKeeper's log are files here as with processes."""

from __future__ import annotations

from kcontroller_chaos.backends.process import ProcessRun, start_of
from pytest_kcontroller.cluster.hosts.docker.cluster import ContainedCluster, ContainedSystem
from pytest_kcontroller.cluster.hosts.docker.image import base
from pytest_kcontroller.cluster.hosts.docker.network import chosen_here
from pytest_kcontroller.infra.jvm import java
from pytest_kcontroller.infra.proxy import server
from pytest_kcontroller.infra.proxy.server_choice import ServerChoice
from pytest_kcontroller.infra.zookeeper.container import DEFAULT_IMAGE
from pytest_kcontroller.infra.zookeeper.source import check_zookeeper

__all__ = ("check", "new_run", "play", "start_of", "versions")


class DockerRun(ProcessRun):
    """See ProcessRun."""

    made_of = ContainedCluster
    made_of_programs = ContainedSystem


def check(zookeeper_image: str | None) -> None:
    chosen_here()
    server.check_packages(ServerChoice("embedded"))  # the nodes' image has what that needs, whichever is chosen
    check_zookeeper(zookeeper_image or DEFAULT_IMAGE)


def versions(zookeeper_image: str | None) -> dict[str, str]:
    proxies = server.versions(chosen_here())
    return {**java.versions(zookeeper_image or DEFAULT_IMAGE), **proxies, "node base": base()}


new_run, play = DockerRun.new, DockerRun.play
