"""The brokers that a RankingStrategy excluded. Its result carries them, for the rules that count brokers."""

from collections.abc import Callable, Collection, Mapping
from functools import cached_property

from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest

Exclusions = Mapping[int, Mapping[int, Collection[int]]]
"""Partition number -> position of a replica -> the brokers that could not take it."""


class RankedPlacement(dict[int, tuple[int, ...]]):
    """A placement with its `Exclusions`."""

    finish_search: Callable[[], object] | None = None
    """Set if the search for unusable brokers was too long for the strategy's call. It adds them to `excluded`."""

    @cached_property
    def excluded(self) -> dict[int, Mapping[int, Collection[int]]]:
        return {}

    def __getstate__(self) -> dict[str, object]:
        """Finishes the search before a copy, because it refers to the strategy, which may not be copyable."""
        complete_exclusions(self)
        return vars(self)


class TooFewAllowedError(AssignmentError):
    """The base class found no allowed placement for `request`. One may exist, because its search is limited."""

    request: AssignmentRequest


def exclusions_of(result: object) -> Exclusions:
    return result.excluded if isinstance(result, RankedPlacement) else {}


def complete_exclusions(result: object) -> Exclusions:
    """Like `exclusions_of`, but may call the strategy's `allows`, for much longer than the placement did."""
    if isinstance(result, RankedPlacement) and result.finish_search is not None:
        result.finish_search()
    return exclusions_of(result)


def allowed_brokers(
    request: AssignmentRequest, excluded: Exclusions, positions: Collection[int] = (), partitions: Collection[int] = ()
) -> list[int]:
    """Returns the brokers that are allowed in any of these positions and partitions, by default all of the request."""
    partitions = partitions or range(request.first_partition, request.first_partition + request.partitions)
    positions = positions or range(request.replication_factor)
    slots = [excluded.get(partition, {}).get(position, ()) for partition in partitions for position in positions]
    return [broker.id for broker in request.brokers if any(broker.id not in slot for slot in slots)]
