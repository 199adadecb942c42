"""Which brokers are down, according to Kafka's own lists. A list that a person typed proves nothing."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from pytest_kcontroller.model.wording import inflect


@dataclass(frozen=True, slots=True)
class LiveBrokers:
    lists: Mapping[str, Collection[int]]
    """The name of each file that lists the live brokers -> those brokers. Without such a file, none counts as down."""

    def down(self, brokers: Iterable[int]) -> list[int]:
        """Returns those of `brokers` that some list lacks, sorted."""
        return sorted({broker for broker in brokers for listed in self.lists.values() if broker not in listed})

    def describe_down(self, brokers: Iterable[int]) -> str:
        """Returns `broker 2 is down, according to FILE` for those that are down, or an empty string."""
        down = self.down(brokers)
        if not down:
            return ""
        files = [name for name, listed in self.lists.items() if any(broker not in listed for broker in down)]
        return f"{name_brokers(down)} {inflect(len(down), 'is', 'are')} down, according to {' and '.join(files)}"

    def remark(self, brokers: Iterable[int]) -> str:
        """Returns the same in parentheses, for the end of a message that names these brokers."""
        description = self.describe_down(brokers)
        return f" ({description})" if description else ""


def name_brokers(brokers: Sequence[int]) -> str:
    """Returns `broker 2` or `brokers 2, 3`."""
    return f"{inflect(len(brokers), 'broker')} {', '.join(map(str, brokers))}"
