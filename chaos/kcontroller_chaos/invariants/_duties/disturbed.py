"""Finds the operations of clients whose Produce requests a fault has rejected, or left without a response."""

from bisect import bisect_left
from collections import defaultdict

from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US
from kcontroller_chaos.history.operations import PRODUCE, Operation
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProduceDisturbed


class DisturbedWrites:
    """The times at which a fault hit a Produce request, by partition."""

    def __init__(self, history: History) -> None:
        self._times_us = defaultdict[str, list[int]](list)
        for event in history.of(ProduceDisturbed):
            for partition in event["partitions"]:
                self._times_us[partition].append(event["t_us"])
        for times_us in self._times_us.values():
            times_us.sort()

    def includes(self, start_us: int, result: Operation) -> bool:
        """Whether this is a write to a partition that was hit while the operation lasted."""
        if not self._times_us or result["f"] != PRODUCE:
            return False
        times_us = self._times_us.get(f"{result['topic']}-{result['partition']}", [])
        first = bisect_left(times_us, start_us - CLOCK_SLACK_US)
        return first < len(times_us) and times_us[first] <= result["t_us"] + CLOCK_SLACK_US
