"""What happens when Kafka executes a plan and then elects its preferred leaders."""

from collections import Counter
from collections.abc import Collection, Iterator

from kcontroller_chaos.layouts.layout import Layout
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.planner.figures import changes_of
from pytest_kcontroller.planner.live_brokers import LiveBrokers, find_in_sync, name_brokers
from pytest_kcontroller.plugin.rebalancing import Topics
from pytest_kcontroller.utils.wording import pluralize


class Execution:
    """The execution of the plan that turns `layout` into `placed`."""

    def __init__(self, layout: Layout, placed: Topics, live: LiveBrokers, unreachable: Collection[int]) -> None:
        self._layout = layout
        self._unreachable = unreachable
        self._live = live
        self._changes = list(changes_of(layout.topics, placed))
        self._dead_sources = live.down({broker for change in self._changes for broker in change.old})
        copies_data = any(set(change.new) != set(change.old) for change in self._changes)
        self.has_throttle = copies_data and not self._dead_sources
        """Kafka's tool sets a throttle on each old and new replica, and times out on a dead one (KAFKA-13392)."""

    def check(self) -> None:
        """Raises UsageError if the plan names a broker that is down or unreachable."""
        targets = {broker for change in self._changes for broker in change.new}
        if dead := self._live.down(targets):
            what = f"Kafka would reject the plan, because it names a dead broker{self._live.remark(dead)}"
            raise UsageError(what, hint=f"start or drain {name_brokers(dead)}, and then export and plan again")
        if unreachable := sorted(targets.intersection(self._unreachable)):
            names = name_brokers(unreachable)
            what = f"the plan names {names}, for which kafka-broker-api-versions printed an error"
            raise UsageError(what, where="--racks", hint=f"export again; if the error stays, repair or drain {names}")

    def notes(self) -> list[str]:
        return [*self._notes_on_brokers(), *self._notes_on_isrs(), *self._notes_on_leaders()]

    def _notes_on_brokers(self) -> Iterator[str]:
        live = self._live
        sources = {broker for change in self._changes for broker in change.old}
        if unreachable := sorted(sources.intersection(self._unreachable)):
            yield (
                f"kafka-broker-api-versions printed an error for {name_brokers(unreachable)}; "
                "--throttle times out on a broker that is down, so export again before you execute the plan"
            )
        if self._dead_sources:
            yield (
                f"{live.describe_down(self._dead_sources)}, so --throttle would time out and move nothing; "
                "without it, copying is unlimited"
            )
        if others := set(live.down(self._layout.brokers)) - {*self._dead_sources}:
            yield live.describe_down(others)

    def _notes_on_isrs(self) -> Iterator[str]:
        """Yields where the ISRs contradict the live brokers or leave them in doubt."""
        states = self._layout.states
        live = self._live
        in_sync = find_in_sync(self._layout)
        if contradicted := live.down(in_sync):
            yield (
                f"the files disagree, so export them all again: {live.describe_down(contradicted)}, "
                "but in sync according to the layout"
            )

        replicas = {broker for change in self._changes if change[:2] in states for broker in change.old}
        if never_in_sync := sorted(replicas - in_sync - {*live.down(replicas)}):
            remedy = (
                "export all files again" if live.lists else "pass the output of kafka-broker-api-versions to --racks"
            )
            yield (
                f"no partition with a leader has {name_brokers(never_in_sync)} in sync, and the commands fail if a "
                f"broker is down; to find out, {remedy}"
            )

    def _notes_on_leaders(self) -> Iterator[str]:
        """Describes the partitions that their first replica does not lead, if the plan gives them no new one."""
        states = self._layout.states
        first = {(topic, number): self._layout.topics[topic][number][0] for topic, number in states}
        leaders = {key: state.leader for key, state in states.items() if 0 <= state.leader != first[key]}
        planned = {change[:2]: change.new[0] for change in self._changes}
        if returning := [key for key in leaders if planned.get(key) == first[key] and first[key] in states[key].isr]:
            yield (
                f"the election also moves the leaders of {pluralize(len(returning), 'partition')} whose first replica "
                "stays, but does not lead today"
            )
        if outside := [key for key in leaders if key not in planned]:
            counts = sorted(Counter(leaders[key] for key in outside).items())
            shares = ", ".join(f"{name_brokers([broker])} leads {count}" for broker, count in counts)
            first_replicas = {first[key] for key in outside}
            yield (
                f"partitions outside the plan that their first replica does not lead: {len(outside)} ({shares}); "
                "to move these leaders too, elect with --all-topic-partitions in place of --path-to-json-file"
                f"{self._live.remark({*first_replicas, *dict(counts)})}"
            )
