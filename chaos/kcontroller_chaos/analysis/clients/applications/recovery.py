"""Decides whether a producer works again after a healing. The wait for it and its verdict both use this rule."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import takewhile

from kcontroller_chaos.analysis.clients.applications.activity import Activity, Completion
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US


class Recovery:
    """The sends that began after `healed_us` and ended by `until_us`. A producer needs a success after `since_us`."""

    def __init__(self, activity: Activity, healed_us: int, since_us: int, until_us: int) -> None:
        self._until_us = until_us
        acknowledgements = _after_healing(activity.acknowledgements, healed_us, until_us)
        self.is_acknowledged = any(ack.t_us > since_us for ack in acknowledgements)
        self.failures = [
            send for send in _after_healing(activity.failures, healed_us, until_us) if not activity.lacks_acks(send)
        ]
        self.failing = defaultdict[str, list[Completion]](list)
        """For each partition, or else topic: the failures since its last acknowledgement."""
        self.unplaced: list[Completion] = []
        """The failures before an acknowledgement in their topic, of which the steps do not show the partition."""

        last_in_place_us = {ack.place: ack.t_us for ack in acknowledgements}
        last_in_topic_us = {ack.topic: ack.t_us for ack in acknowledgements}
        for send in self.failures:
            if send.partition is None:
                possible_us = last_in_topic_us.get(send.topic, -FOREVER)
            elif last_in_place_us.get(send.place, -FOREVER) >= send.t_us:
                continue
            else:
                possible_us = last_in_place_us.get(send.topic, -FOREVER)
            failures = self.unplaced if possible_us >= send.t_us else self.failing[send.place]
            failures.append(send)

    @property
    def has_recent_unplaced(self) -> bool:
        return any(send.t_us > self._until_us - AFTER_HEALING_US for send in self.unplaced)

    @property
    def is_complete(self) -> bool:
        return self.is_acknowledged and not self.failing and not self.has_recent_unplaced


def _after_healing(sends: Sequence[Completion], healed_us: int, until_us: int) -> list[Completion]:
    """Reads from the end, because a live wait asks ten times a second."""
    recent = list(takewhile(lambda send: send.t_us > healed_us, reversed(sends)))
    return [send for send in reversed(recent) if send.t_us <= until_us and send.began_after(healed_us)]
