"""One line for each chosen plugin: its calls for all election reasons together, and what the runs did not test."""

from collections.abc import Collection, Iterator, Sequence

from kcontroller_chaos.analysis.breaches import rule_label
from kcontroller_reports.aggregates.current import current_setups
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.plugin_calls import PluginCalls, added_calls
from kcontroller_reports.aggregates.sites import parse_site
from kcontroller_reports.aggregates.summary import Summary
from kcontroller_reports.formatting import with_plain_options
from kcontroller_reports.output.table import Cell, Table, shown
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.plugin_wording import describe_effect
from pytest_kcontroller.utils.wording import pluralize


def plugin_lines(summary: Summary) -> Table:
    """Each row is a Cell, which has a style if it warns."""
    labels = {setup.name: with_plain_options(setup.label) for setup in summary.setups}
    choices = grouped(summary.plugin_calls, lambda row: row.choice)
    disabled = _disabled_plugins(summary)
    lines = [_line(rows, labels[rows[0].setup], disabled) for rows in choices.values()]
    return Table("Plugins", [shown("plugin", lambda line: line)], lines, warns=lambda line: line.style)


def idle_strategies(summary: Summary) -> list[str]:
    """Returns the strategies that rejected every request in all current runs together."""
    current = {setup.name for setup in current_setups(summary)}
    by_choice = grouped(
        (row for row in summary.plugin_calls if row.setup in current), lambda row: (row.label, row.options)
    )
    totals = (added_calls(rows, "") for rows in by_choice.values())
    return sorted({total.name for total in totals if 0 < total.rejected == total.calls})


def _disabled_plugins(summary: Summary) -> set[tuple[str, str]]:
    """Returns the setup and name of each plugin that a timeout disabled."""
    disabled = set()
    for failure in summary.failures:
        plugin, rule, *_ = parse_site(failure.site)
        if failure.timeout_s and not rule:
            disabled.add((failure.setup, plugin))
    return disabled


def _line(rows: Sequence[PluginCalls], setup: str, disabled: Collection[tuple[str, str]]) -> Cell:
    total = added_calls([row for row in rows if row.calls] or rows, rows[0].setup)
    kind = "selector" if total.reason else "assignment strategy"
    calls = pluralize(total.calls, "call") if total.calls else "NEVER CALLED"
    is_idle = total.rejected == total.calls or total.differed == 0
    is_disabled = (total.setup, total.name) in disabled
    remarks = [] if is_idle or _has_every_reason(rows) else list(_idle_reasons(rows))
    if is_disabled:
        remarks.insert(0, "disabled after a call ran out of time")
    if total.rejected:
        remarks.append(f"rejected {total.rejected:,} of them")
    for rule, count in (total.noted or {}).items():
        remarks.append(f"broke {rule_label(rule)} in {pluralize(count, 'call')}")
    effect = describe_effect(total.calls, total.differed, None)
    text = "; ".join([f"{kind} {total.name}: {calls}{effect}", *remarks])
    text += describe_effect(total.calls, None, total.options)
    return Cell(f"{text}; with {setup}" if setup else text, "unknown" if is_idle or is_disabled or total.noted else "")


def _has_every_reason(rows: Sequence[PluginCalls]) -> bool:
    """Whether the setup chose a selector for each election reason, as the key `all` usually does."""
    reasons = {row.reason for row in rows}
    return all(reason in reasons or f" {reason}=" in rows[0].setup for reason in ElectionReason)


def _idle_reasons(rows: Sequence[PluginCalls]) -> Iterator[str]:
    """These are no warnings, because a run does not record whether a reason was named or left to `all`."""
    for row in rows:
        if not row.calls:
            yield f"never called for {row.reason}"
        elif row.differed == 0:
            yield f"never differed for {row.reason}"
