"""Divides the runs into the rows of the first screen: one for each campaign and each setup that the user chose."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kcontroller_chaos.campaign.builtin import PREFIX
from kcontroller_reports.aggregates.drills import DrillFigures, combined
from kcontroller_reports.aggregates.grouping import grouped

_BETWEEN = " · "


class Part(NamedTuple):
    """Identifies runs by what they record. A value that they lack is empty."""

    setup: str
    campaign: str
    file: str


@dataclass(frozen=True, slots=True)
class PartCount:
    """The runs of a part that have the same campaign text and outcome."""

    part: Part
    sha256: str | None
    commit: str | None
    setup_key: str
    label: str  # of the setup
    outcome: str
    runs: int
    known: int
    batches: Sequence[str]
    drill: DrillFigures | None = None


@dataclass(frozen=True, slots=True)
class CampaignRow:
    """The runs of one campaign whose setups differ at most in the default placement."""

    key: str  # unique in the report
    title: str  # `builtin:NAME`, or the campaign's name, with its file if two files share the name
    is_builtin: bool
    label: str  # as in `Setup`, without a default placement
    parts: tuple[Part, ...]
    outcomes: dict[str, int]  # the number of runs
    known: int  # the number of runs whose violations are all known failures
    batches: frozenset[str]  # the ids of the commands that started its runs
    drill: DrillFigures | None = None

    @property
    def total(self) -> int:
        return sum(self.outcomes.values())


def campaign_rows(counts: Sequence[PartCount]) -> tuple[CampaignRow, ...]:
    """Returns the rows of all commits, ordered by title, with the user's campaigns first."""
    titles = _titles(counts)
    keys = {part: max(count.setup_key for count in its) for part, its in grouped(counts, lambda c: c.part).items()}

    def identify(count: PartCount) -> tuple[bool, str, str]:
        part = count.part
        return _is_builtin(part), titles[part], _without_default(part.setup, keys[part])

    rows = []
    for number, ((is_builtin, title, _), its) in enumerate(sorted(grouped(counts, identify).items())):
        outcomes = Counter[str]()
        for count in its:
            outcomes[count.outcome] += count.runs
        row = CampaignRow(
            key=str(number),
            title=title,
            is_builtin=is_builtin,
            label=_without_default(its[0].label, keys[its[0].part]),
            parts=tuple(sorted({count.part for count in its})),
            outcomes=dict(outcomes),
            known=sum(count.known for count in its),
            batches=frozenset(batch for count in its for batch in count.batches),
            drill=combined([count.drill for count in its if count.drill]),
        )
        rows.append(row)
    return tuple(rows)


def _is_builtin(part: Part) -> bool:
    return part.file.startswith(PREFIX)


def _titles(counts: Sequence[PartCount]) -> dict[Part, str]:
    """Returns each part's title. A file's path may differ by job, so it counts only if a commit has two texts too."""
    titles = {count.part: count.part.file for count in counts if _is_builtin(count.part)}
    own = (count for count in counts if not _is_builtin(count.part))
    for (name, _), its in grouped(own, lambda count: (count.part.campaign, count.commit)).items():
        with_file = sorted((count for count in its if count.part.file), key=lambda count: count.part.file)
        paths: dict[str | None, str] = {}
        for count in with_file:
            paths.setdefault(count.sha256, count.part.file)
        is_shared = len(set(paths.values())) > 1
        titles |= {count.part: name for count in its}
        if is_shared:
            titles |= {count.part: f"{name} ({paths[count.sha256]})" for count in with_file}
    return titles


def _without_default(setup: str, setup_key: str) -> str:
    """Returns a setup's name or label without a placement that its key lacks, and that therefore is a default."""
    if not setup_key or f"{_BETWEEN}assignment " in setup_key:
        return setup
    return _BETWEEN.join(setting for setting in setup.split(_BETWEEN) if not setting.startswith("assignment "))
