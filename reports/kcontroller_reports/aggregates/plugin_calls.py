"""Sums the calls of each chosen selector and strategy, from `plugin_calls` in verdicts.json."""

from __future__ import annotations

from dataclasses import dataclass

from pyspark.sql import DataFrame

from kcontroller_reports.aggregates.figures import aggregate


@dataclass(frozen=True, slots=True)
class PluginCalls:
    """The calls of one chosen plugin in a setup's runs."""

    setup: str
    name: str
    reason: str | None  # a selector's election reason; None for a strategy
    calls: int
    runs: int
    runs_without_calls: int

    @property
    def label(self) -> str:
        return f"selector {self.name} ({self.reason})" if self.reason else f"assignment strategy {self.name}"


def sum_plugin_calls(runs: DataFrame) -> tuple[PluginCalls, ...]:
    """Returns the plugins with the fewest calls first."""
    entries = runs.selectExpr("setup", "inline(result.plugin_calls)").where("name IS NOT NULL AND calls IS NOT NULL")
    totals = aggregate(
        entries.groupBy("setup", "name", "reason"),
        calls="sum(calls)",
        runs="count(*)",
        runs_without_calls="count_if(calls = 0)",
    )
    plugins = [PluginCalls(**row.asDict()) for row in totals.collect()]
    return tuple(sorted(plugins, key=lambda plugin: (plugin.calls, plugin.label, plugin.setup)))
