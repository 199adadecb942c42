"""Counts and measures what a campaign's consumers did."""

from collections.abc import Sequence
from typing import Any

from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import ConsumerVerdicts
from kcontroller_chaos.analysis.clients.applications.progress import Progress
from kcontroller_chaos.analysis.clients.records.values import as_text, quote_value
from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.checking import Outcome

CONSUMER_FIGURES = ("consumer_recovery_s", "consumer_lag", "rebalances", "commits_rewound", "aborted_inputs_handled")


def consumer_counts(run: ConsumerVerdicts) -> dict[str, Any]:
    """Returns their keys of `records` in verdicts.json. A count is None if the run could not measure it."""
    consumers = list(run.consumers.all.values())
    if not consumers:
        return {}
    counts = _step_counts(run) if any(consumer.application.consumes for consumer in consumers) else {}
    if not run.has_times or any(consumer.first_us is None for consumer in consumers):
        return counts | dict.fromkeys(CONSUMER_FIGURES)

    recoveries_s: dict[str, float | None] = {}
    for fault in (fault for consumer in consumers for fault in (*consumer.recoveries_us, *consumer.unrecovered)):
        times_us = [consumer.recoveries_us[fault] for consumer in consumers if fault in consumer.recoveries_us]
        recoveries_s[fault] = round(max(times_us) / 1e6, 3) if len(times_us) == len(consumers) else None
    known_s = [time_s for time_s in recoveries_s.values() if time_s is not None]
    return counts | {
        "consumer_recoveries_s": recoveries_s,
        "consumer_recovery_s": max(known_s, default=None) if len(known_s) == len(recoveries_s) else None,
        "consumer_lag": max(consumer.greatest_lag for consumer in consumers),
        "rebalances": _rebalances(run),
        "commits_rewound": _commits_rewound(consumers),
        "aborted_inputs_handled": _aborted_inputs_handled(run),
    }


def _commits_rewound(consumers: Sequence[Progress]) -> int | None:
    has_commits = any(position.committed for consumer in consumers for position in consumer.positions.values())
    return sum(consumer.rewound_commits for consumer in consumers) if has_commits else None


def _aborted_inputs_handled(run: ConsumerVerdicts) -> int | None:
    channels = [result.channel for result in run.all if not result.consumer.shows_only_commits(result.channel)]
    if not (run.consumers.aborted_inputs and channels):
        return None
    return sum(len(run.consumers.aborted_inputs & channel.handled.keys()) for channel in channels)


def _rebalances(run: ConsumerVerdicts) -> int | None:
    """Counts the generations that the consumers' groups began between their first progress and their stop."""
    found = set()
    has_groups = False
    for consumer in run.consumers.all.values():
        groups = run.consumers.groups_of(consumer)
        for (group, generation), t_us in run.consumers.generations.items():
            has_groups |= group in groups
            if group in groups and (consumer.first_us or 0) < t_us < consumer.stopped_us:
                found.add((group, generation))
    return len(found) if has_groups else None


def _step_counts(run: ConsumerVerdicts) -> dict[str, Any]:
    results = [result for result in run.of_steps if result.consumer.prints_steps]
    skipped = sum(result.passed for result in results if result.verdict.verdict == Outcome.VIOLATED)
    is_known = results and all(result.verdict.verdict == Outcome.HELD for result in run.of_steps)
    channels = [result.channel for result in results]
    repeats = [
        len(times_us) - 1
        for channel in channels
        for identity, times_us in channel.handled.items()
        if identity in channel.places
    ]
    return {"skipped": skipped if skipped or is_known else None, "reprocessed": sum(repeats) if repeats else None}


def first_reprocessed(run: ConsumerVerdicts) -> str:
    for result in run.of_steps:
        for identity, times_us in result.channel.handled.items():
            if len(times_us) > 1 and identity in result.channel.places:
                lane, _ = result.channel.places[identity][0]
                what = f"processed {quote_value(as_text(identity))} of {lane.partition}"
                when = f"at {seconds(times_us[0])} and again at {seconds(times_us[1])}"
                return f"the consumer {result.consumer.name} {what} {when}"
    return ""
