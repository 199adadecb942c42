"""Refuses the settings of a cluster that need ZooKeeper or the built-in controller, for Kafka 4."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pytest_kcontroller.cluster.support import not_on_kraft
from pytest_kcontroller.errors import NotOnThisBackend

if TYPE_CHECKING:
    from pytest_kcontroller.cluster.base import ClusterSettings


def check_kraft_settings(settings: ClusterSettings, where: str = "") -> None:
    """Raises NotOnThisBackend for the first setting that a cluster of Kafka 4 cannot follow."""
    from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID

    chosen = {
        "a leader selector": settings.own_selectors,
        f"zookeeper = {settings.zookeeper}": settings.zookeeper > 1,
        "`timed_invariants`": settings.timed_invariants,
        **{f"the setting {name!r}": name.startswith("zookeeper.") for name in map(str, settings.config)},
    }
    for user, is_chosen in chosen.items():
        if is_chosen:
            raise not_on_kraft(user, where=where)
    if "broker.session.timeout.ms" in settings.config:
        what = "faults and waits depend on the Kafka setting 'broker.session.timeout.ms'"
        raise NotOnThisBackend(what, where=where, hint="set `session_timeout_ms` of the cluster instead")
    if settings.log_dirs > 1:  # its metadata log does not have the notifications that show a failed directory
        what = "a broker of Kafka 4 can have only one log directory here"
        raise NotOnThisBackend(what, where=where, hint="remove `log_dirs`, or use Kafka 3.9.1")
    if CONTROLLER_ID in settings.possible_ids:
        raise NotOnThisBackend(f"{CONTROLLER_ID} is the KRaft controller's id", where=where, hint="use other node ids")
