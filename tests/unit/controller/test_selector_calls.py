"""The controller records a selector's calls, and the partitions that an `offline` selector wrongly left leaderless."""

from dataclasses import replace

import pytest

from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.plugin.manager import load_plugins
from tests.tools.controller_box import ControllerBox

PLUGINS = load_plugins(installed=False)


class MinIsr:
    """Elects a leader only if two in-sync replicas are live."""

    name = "min-isr"

    def __init__(self) -> None:
        self.calls = 0

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        self.calls += 1
        isr = tuple(replica for replica in partition.isr if partition.brokers.live(replica))
        return LeaderChoice(isr[0], isr) if len(isr) > 1 else None


def box_with(selector: MinIsr) -> ControllerBox:
    return ControllerBox(brokers=(1, 2, 3), selectors={**PLUGINS.selectors_for({}), ElectionReason.OFFLINE: selector})


def test_records_only_partitions_that_had_a_clean_leader() -> None:
    with box_with(selector := MinIsr()) as box:
        box.create_topic("t", [[1, 2, 3], [1], [1, 3], [1, 2]])
        box.start()
        box.remove_broker(1)
        (event,) = box.events("selector.no-leader")
        assert (event["plugin"], event["partition"], event["candidate"], event["affected"]) == ("min-isr", 2, 3, 2)
        assert [one["calls"] for one in box.events("selector.called")] == [selector.calls] == [4]


def test_declining_a_stale_state_is_not_recorded_if_the_retry_elects() -> None:
    with box_with(selector := MinIsr()) as box:
        box.create_topic("t", [[1, 2, 3]])
        box.start()
        box.alter_partition("t-0", [1, 2])
        box.set_state("t-0", replace(box.state("t-0"), isr=(1, 2, 3)))
        box.remove_broker(1)
        assert box.state("t-0").leader == 2
        assert box.events("selector.no-leader") == []
        assert sum(one["calls"] for one in box.events("selector.called")) == selector.calls == 2


@pytest.mark.parametrize("name", ["offline", "offline@0.8.0", "least-loaded", "same-rack"])
def test_builtin_selectors_decline_only_without_a_live_isr_member(name: str) -> None:
    with ControllerBox(brokers=(1, 2, 3), selectors=PLUGINS.selectors_for({"offline": name})) as box:
        box.create_topic("t", [[1, 2], [1]])
        box.start()
        box.remove_broker(1)
        assert [box.state(partition).leader for partition in ("t-0", "t-1")] == [2, -1]
        assert box.events("selector.no-leader") == []
        assert [(one["plugin"], one["calls"]) for one in box.events("selector.called")] == [(name, 2)]


def test_each_declined_partition_is_named_whatever_its_topic() -> None:
    """A tool can write a topic that Kafka's own checks would reject."""
    with box_with(MinIsr()) as box:
        box.create_topic("my topic", [[1, 3], [1, 2]])
        box.start()
        box.remove_broker(1)
        (event,) = box.events("selector.no-leader")
        assert event["partitions"] == ["my topic-0", "my topic-1"]
