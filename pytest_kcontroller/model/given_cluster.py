"""Completes the cluster that a unit test or a view file describes, so that it agrees with the partition."""

from collections.abc import Callable, Iterable, Iterator, Mapping

from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.cluster_view import ClusterSource, ClusterView, LazyTopics, Row
from pytest_kcontroller.model.election import BrokerTable


def given_cluster(
    tp: TopicPartition,
    replicas: tuple[int, ...],
    state: LeaderAndIsr,
    brokers: BrokerTable,
    existing: Mapping[int, tuple[int, ...]],
    *,
    controller: int | None,
    out_of_sync: Mapping[int, int] | None,
    rows: Callable[[], Iterable[Row]],
) -> ClusterView:
    """By default, the lowest registered broker is the controller, and only `tp` has replicas that are out of sync.

    The topics consist of `rows()` and of the `existing` partitions of this topic.
    """

    def all_rows() -> Iterator[Row]:
        yield from ((tp.topic, number, assigned, None) for number, assigned in existing.items())
        yield from rows()
        yield tp.topic, tp.partition, existing.get(tp.partition, replicas), state.leader

    if controller is None:
        controller = min(brokers.brokers or replicas, default=0)
    if out_of_sync is None:
        out_of_sync = {replica: 1 for replica in replicas if replica not in state.isr}
    return ClusterView(ClusterSource(controller, dict(out_of_sync), LazyTopics(all_rows)))
