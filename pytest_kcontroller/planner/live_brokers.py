"""Which brokers are down, according to Kafka's own lists. A list that a person typed proves nothing."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from kcontroller_chaos.layouts.layout import Layout
from pytest_kcontroller.utils.wording import inflect


@dataclass(frozen=True, slots=True)
class LiveBrokers:
    lists: Mapping[str, Collection[int]]
    """The name of each file that lists the live brokers -> those brokers."""
    offline: Mapping[str, Collection[int]] = field(default_factory=dict)
    """The name of each file that shows dead brokers -> those brokers."""

    def down(self, brokers: Iterable[int]) -> list[int]:
        """Returns those of `brokers` that are down according to some file, sorted."""
        return sorted({broker for broker in brokers if self._files_showing_down([broker])})

    def _files_showing_down(self, brokers: Collection[int]) -> list[str]:
        lacking = [name for name, listed in self.lists.items() if any(broker not in listed for broker in brokers)]
        naming = [name for name, dead in self.offline.items() if any(broker in dead for broker in brokers)]
        return [*lacking, *naming]

    def describe_down(self, brokers: Iterable[int]) -> str:
        """Returns `broker 2 is down, according to FILE` for those that are down, or an empty string."""
        down = self.down(brokers)
        if not down:
            return ""
        files = self._files_showing_down(down)
        return f"{name_brokers(down)} {inflect(len(down), 'is', 'are')} down, according to {' and '.join(files)}"

    def remark(self, brokers: Iterable[int]) -> str:
        """Returns the same in parentheses, for the end of a message that names these brokers."""
        description = self.describe_down(brokers)
        return f" ({description})" if description else ""


def find_in_sync(layout: Layout) -> set[int]:
    """Returns the brokers in the ISR of a partition with a leader. The ISR of any other keeps its dead last member."""
    return {broker for state in layout.states.values() if state.leader >= 0 for broker in state.isr}


def name_brokers(brokers: Sequence[int]) -> str:
    """Returns `broker 2` or `brokers 2, 3`."""
    return f"{inflect(len(brokers), 'broker')} {', '.join(map(str, brokers))}"
