"""The figures of a drill's runs. They are summed up with the counts of runs, so they need no query of their own."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.evaluation.measuring import MAX_VALUE


@dataclass(frozen=True, slots=True)
class DrillFigures:
    """Each figure is that of the worst run, or None if no run measured it."""

    name: str
    not_applicable: int = 0  # the runs that held, but had skipped the drill's own fault
    unrecovered: int = 0  # the runs in which a consumer never worked again after a fault
    recovery_s: float | None = None
    lag: int | None = None
    repeated: int | None = None
    lost: int | None = None  # the messages that the application lost or skipped


def _worst(figure: str) -> str:
    return f"max(if(abs({figure}) <= {MAX_VALUE}, {figure}, NULL))"


DRILL_FIGURES = f"""if(max(drill) IS NULL, NULL, named_struct(
    'name', max(drill),
    'not_applicable', count(not_applicable),
    'unrecovered', count_if(exists(map_values(result.records.consumer_recoveries_s), s -> s IS NULL)),
    'recovery_s', {_worst("consumer_recovery_s")},
    'lag', try_cast({_worst("consumer_lag")} AS bigint),
    'repeated', try_cast({_worst("greatest(records_duplicated, records_reprocessed)")} AS bigint),
    'lost', try_cast({_worst("greatest(records_skipped, result.records.expected_lost)")} AS bigint)))"""
"""Aggregates the rows of `with_run_columns`."""


def combined(parts: Sequence[DrillFigures]) -> DrillFigures | None:
    if not parts:
        return None
    return DrillFigures(
        name=parts[0].name,
        not_applicable=sum(part.not_applicable for part in parts),
        unrecovered=sum(part.unrecovered for part in parts),
        recovery_s=max((part.recovery_s for part in parts if part.recovery_s is not None), default=None),
        lag=max((part.lag for part in parts if part.lag is not None), default=None),
        repeated=max((part.repeated for part in parts if part.repeated is not None), default=None),
        lost=max((part.lost for part in parts if part.lost is not None), default=None),
    )
