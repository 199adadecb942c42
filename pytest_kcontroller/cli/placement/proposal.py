"""What a selector or a strategy proposes for a layout, before it is written as a plan."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.campaign.layout import Layout
from pytest_kcontroller.cli.placement.own_rule import PlanVerdict
from pytest_kcontroller.plugin.rebalancing import Topics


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
    notes: Sequence[str]
    lines: Sequence[str] = ()
    """The part of the summary that only this kind of plugin has."""
    fields: Mapping[str, Any] = field(default_factory=dict)
    """The same for the JSON."""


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
