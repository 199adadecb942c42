"""Sums the calls of each chosen selector and strategy, from `plugin_calls` in verdicts.json."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from pyspark.sql import DataFrame

from kcontroller_reports.aggregates.figures import aggregate
from kcontroller_reports.tables import plugin_call_table
from pytest_kcontroller.model.plugin_wording import total_differed

_KEY = ("setup", "name", "reason", "options")
_COUNTS = ("situations", "noted")


@dataclass(frozen=True, slots=True)
class PluginCalls:
    """The calls of one chosen plugin, with the same options, in a setup's runs.

    Runs that recorded only the number of calls have their own row, in which the optional fields are None.
    """

    setup: str
    name: str
    reason: str | None  # a selector's election reason; None for a strategy
    calls: int
    runs: int
    runs_without_calls: int
    options: str | None = None  # a JSON object, or empty
    differed: int | None = None  # also None for a strategy, and instead of 0 if a call failed
    situations: dict[str, int] | None = None
    noted: dict[str, int] | None = None
    rejected: int = 0  # the recorded requests that a strategy rejected

    @property
    def choice(self) -> tuple[str, str, str | None, bool]:
        """Identifies the setup's choice of a plugin with its options, for whichever election reasons."""
        return self.setup, self.name, self.options, self.reason is None

    @property
    def label(self) -> str:
        return f"selector {self.name} ({self.reason})" if self.reason else f"assignment strategy {self.name}"


def sum_plugin_calls(runs: DataFrame) -> tuple[PluginCalls, ...]:
    """Returns the plugins without a call first, then those that never differed, then those with the fewest calls."""
    entries = plugin_call_table(runs)
    totals = aggregate(
        entries.groupBy(*_KEY),
        calls="sum(calls)",
        runs="count(*)",
        runs_without_calls="count_if(calls = 0)",
        rejected="coalesce(sum(rejected), 0L)",
        differed="if(count(differed) = count(*) OR sum(differed) > 0, sum(differed), NULL)",
        **{field: f"count({field}) = count(*)" for field in _COUNTS},
    ).collect()
    counts = _sum_counts(entries) if any(row[field] for row in totals for field in _COUNTS) else {}

    plugins = []
    for row in totals:
        key = tuple(row[name] for name in _KEY)
        maps: dict[str, Any] = {field: counts.get((*key, field), {}) if row[field] else None for field in _COUNTS}
        plugins.append(PluginCalls(**row.asDict() | maps))
    return tuple(sorted(plugins, key=_importance))


def added_calls(rows: Sequence[PluginCalls], setup: str) -> PluginCalls:
    """Adds the rows of one plugin. The counts by situation or rule are unknown if they are in any row."""
    return replace(
        rows[0],
        setup=setup,
        calls=sum(row.calls for row in rows),
        runs=sum(row.runs for row in rows),
        runs_without_calls=sum(row.runs_without_calls for row in rows),
        differed=total_differed([row.differed for row in rows]),
        rejected=sum(row.rejected for row in rows),
        situations=_added([row.situations for row in rows]),
        noted=_added([row.noted for row in rows]),
    )


def _added(maps: Sequence[dict[str, int] | None]) -> dict[str, int] | None:
    total = Counter[str]()
    for counts in maps:
        if counts is None:
            return None
        total.update(counts)
    return dict(total)


def _importance(plugin: PluginCalls) -> tuple[bool, bool, int, str, str, str]:
    return plugin.calls > 0, plugin.differed != 0, plugin.calls, plugin.label, plugin.setup, repr(plugin.options)


def _sum_counts(entries: DataFrame) -> dict[tuple[str | None, ...], dict[str, int]]:
    """Returns the sum of each map in `_COUNTS`, by the values of `_KEY` and the map's name."""
    maps = entries.selectExpr(*_KEY, "explode(map('situations', situations, 'noted', noted)) AS (field, counts)")
    items = maps.selectExpr(*_KEY, "field", "posexplode(counts) AS (place, item, n)").where("n IS NOT NULL")
    sums = aggregate(items.groupBy(*_KEY, "field", "item"), n="sum(n)", place="min(place)")
    counts: defaultdict[tuple[str | None, ...], dict[str, int]] = defaultdict(dict)
    for row in sorted(sums.collect(), key=lambda row: (row["place"], row["item"])):
        key = tuple(row[name] for name in (*_KEY, "field"))
        counts[key][row["item"]] = row["n"]
    return counts
