"""Chooses between an embedded ZooKeeper (no image) and one in a container."""

from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.docker.containers import engine
from pytest_kcontroller.infra.docker.locality import LOCAL, Locality, find_locality
from pytest_kcontroller.infra.jvm.java import find_java, zookeeper_classpath
from pytest_kcontroller.infra.zookeeper import CONTAINER
from pytest_kcontroller.infra.zookeeper.container import DEFAULT_IMAGE, ContainerZooKeeper, NetworkAddress
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper
from pytest_kcontroller.infra.zookeeper.ports import EnsembleMember
from pytest_kcontroller.infra.zookeeper.server import ZooKeeper
from pytest_kcontroller.infra.zookeeper.user_config import NO_CONFIG, UserConfig


def image_of(choice: str, image: str | None, *, option: str = "") -> str | None:
    """Returns the image to use, or None for `embedded`. Raises UsageError if `option` gave an image that is not used."""
    if option and image is not None and choice != CONTAINER:
        raise UsageError(f"the image {image} would not be used", where=option, hint="add --zookeeper container")
    return (image or DEFAULT_IMAGE) if choice == CONTAINER else None


def check_zookeeper(image: str | None) -> None:
    """Raises UsageError or EnvironmentFailure if Java, the jars or the Docker engine is missing. Does not pull the image."""
    if image is None:
        find_java()
        zookeeper_classpath()
    else:
        with engine():
            pass


def locality_of(image: str | None) -> Locality:
    """Returns where a server will run. Only one whose transaction log nobody reads can be on any engine."""
    if image is None:
        return LOCAL
    try:
        check_zookeeper(image)
    except EnvironmentFailure, UsageError:  # the server's start reports this as a StartError
        return LOCAL
    return find_locality()


def make_zookeeper(
    image: str | None,
    directory: Path,
    *,
    log: Path,
    cleanup: Path | None = None,
    txn_log: Path | None = None,
    member: EnsembleMember | None = None,
    network: NetworkAddress | None = None,
    config: UserConfig = NO_CONFIG,
    locality: Locality = LOCAL,
    superuser: str = "",
) -> ZooKeeper:
    """Returns a server that is not launched yet.

    `network`, `locality` and `superuser` apply only to a container, `config` only without one.
    """
    if image is None:
        return EmbeddedZooKeeper(
            directory, log=log, cleanup=cleanup, txn_log=txn_log, member=member, config=config.lines, jvm=config.jvm
        )
    return ContainerZooKeeper(
        image,
        directory,
        log=log,
        cleanup=cleanup,
        txn_log=txn_log,
        member=member,
        network=network,
        locality=locality,
        superuser=superuser,
    )


async def start_zookeeper(image: str | None, directory: Path, *, log: Path, txn_log: Path | None = None) -> ZooKeeper:
    """Starts a standalone server; see EmbeddedZooKeeper.start and ContainerZooKeeper.start."""
    if image is None:
        return await EmbeddedZooKeeper.start(directory, log=log, txn_log=txn_log)
    return await ContainerZooKeeper.start(image, directory, log=log, txn_log=txn_log)
