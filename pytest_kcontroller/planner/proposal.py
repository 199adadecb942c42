"""The input of a plan, and what a selector or a strategy proposes for it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.layouts.layout import Layout
from pytest_kcontroller.planner.live_brokers import LiveBrokers
from pytest_kcontroller.planner.own_rule import PlanVerdict
from pytest_kcontroller.planner.progress import Progress
from pytest_kcontroller.plugin.manager import Choice, Plugins
from pytest_kcontroller.plugin.rebalancing import Topics


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanInput:
    """The cluster, the chosen plugin, and the options that both kinds of plan have."""

    layout: Layout
    racks: Mapping[int, str | None]
    """Has an entry for each broker that the plan may use."""
    known_racks: Mapping[int, str]
    """All of --racks, which may include drained brokers."""
    live: LiveBrokers
    plugins: Plugins
    choice: Choice
    limit_s: float
    strict_layout: bool
    """Whether the own rule also applies to the finished layout, and to Kafka's elections on it."""
    controller: int
    progress: Progress


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    kind: str
    """`selector` or `assignment`, which is the key of the plugin's name in the JSON."""
    name: str
    placed: Topics
    brokers: Sequence[int]
    """The brokers of the new placement."""
    verdict: PlanVerdict | None
    """The result of the plugin's own rule, or None if it has none."""
    hint: str
    """What to do if the verdict withholds the plan. It may be empty."""
    notes: Sequence[str]
    fields: Mapping[str, Any]
    """The figures that only this kind of plugin has, by their keys in the JSON."""


def config_notes(kind: str, layout: Layout) -> list[str]:
    """Returns a note if the layout lacks configs, for a plugin that needs them."""
    missing = [topic for topic in layout.topics if topic not in layout.configs]
    if not missing:
        return []
    return [
        (
            f"the {kind} got an empty `config` for {len(missing)} of {len(layout.topics)} topics, such as "
            f"{missing[0]!r}; only the output of kafka-topics --describe has configs"
        )
    ]
