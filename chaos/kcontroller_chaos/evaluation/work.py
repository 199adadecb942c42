"""Counts the work that a run completed, so that `compare` can tell whether two runs did the same."""

from collections import deque
from collections.abc import Iterator

from kcontroller_chaos.analysis.clients.analysis import analyse, has_records
from kcontroller_chaos.analysis.clients.records.completed import Completed
from kcontroller_chaos.analysis.tolerances import ORDINARY_OFFLINE_US
from kcontroller_chaos.evaluation.documents import Outages, Work
from kcontroller_chaos.evaluation.placement import Placement, replay
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import RunStarted


def completed_work(history: History) -> Work:
    """The short-lived topics of `admin_client` are left out."""
    completed = _completed(history)
    temporary = completed.admin_topics
    tree: Event = history.tree or {}
    partitions = [partition for partition in tree.get("partitions", ()) if partition["topic"] not in temporary]
    moving = {
        f"{partition['topic']}-{partition['partition']}"
        for partition in partitions
        if partition.get("adding") or partition.get("removing")
    }
    work = Work(
        partitions=len(partitions),
        unfinished={
            "reassignments": len(moving | set(tree.get("requested", ()))),
            "deletions": len(set(tree.get("deleting", ())) - temporary),
            "elections": len(tree.get("electing", ())),
        },
        clients=dict(sorted(completed.counts.items())),
        balance_us=_balance_us(history),
    )

    outages_us = [duration_us for duration_us in _offline_us(history) if duration_us > ORDINARY_OFFLINE_US]
    if outages_us:
        work["outages"] = Outages(count=len(outages_us), total_us=sum(outages_us))
    return work


def _completed(history: History) -> Completed:
    if has_records(history):
        return analyse(history).completed  # the operations can take gigabytes, so they are read only once
    completed = Completed()
    deque(completed.counting(history.operations()), maxlen=0)
    return completed


def _balance_us(history: History) -> int:
    if history.log_error is not None or not history.of(RunStarted):
        return 0
    placement = Placement(history.controllers)
    return sum(duration_us for duration_us in replay(history, placement) if placement.partitions and placement.live)


def _offline_us(history: History) -> Iterator[int]:
    """Yields the length of each period in which one more partition was offline."""
    if history.log_error is not None or not history.of(RunStarted):
        return
    placement = Placement(history.controllers)
    now_us = 0
    since_us: list[int] = []
    for duration_us in replay(history, placement):
        while len(since_us) > placement.offline:
            yield now_us - since_us.pop()
        since_us += [now_us] * (placement.offline - len(since_us))
        now_us += duration_us
    yield from (now_us - start_us for start_us in since_us)
