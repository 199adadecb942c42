"""Minimising a schedule, and writing it as a campaign file."""

from collections import Counter
from collections.abc import Generator, Iterable
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import JITTER_US, build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import Attempt, RunSpec, RunSummary, Shrink, StoredRun, StoredSchedule
from kcontroller_chaos.search.shrinking import ddmin

CAMPAIGNS = Path(__file__).parents[3] / "chaos" / "campaigns"


@given(st.integers(0, 40), st.sets(st.frozensets(st.integers(0, 40), max_size=4), min_size=1, max_size=3))
def test_ddmin_result_violates_and_is_minimal(count: int, causes: set[frozenset[int]]) -> None:
    items = [*range(count)]

    def violates(some: object) -> bool:
        return any(cause <= {*some} for cause in causes)  # type: ignore[misc]

    if violates(items):
        remaining = ddmin(items, violates)
        assert violates(remaining) and remaining == sorted(remaining)
        assert not any(violates(remaining[:at] + remaining[at + 1 :]) for at in range(len(remaining)))


def test_ddmin_needs_few_runs() -> None:
    calls = []

    def violates(some: object) -> bool:
        calls.append(some)
        return {7, 50} <= {*some}  # type: ignore[misc]

    assert ddmin([*range(64)], violates) == [7, 50]
    assert len(calls) < 64


VIOLATION = {"overall": "violated", "invariants": [{"name": "a-rule", "verdict": "violated"}]}


class FlakyExecutor:
    """Behaves as real nodes can: a schedule that contains `cause` violates only in every second run."""

    def __init__(self, cause: str) -> None:
        self._cause, self._runs = cause, Counter[tuple[str, ...]]()

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        for spec in specs:
            assert spec.schedule is not None and spec.schedule.seed == spec.seed
            ids = tuple(action["id"] for action in spec.schedule.actions)
            self._runs[ids] += 1
            if self._cause in ids and self._runs[ids] % 2 == 0:
                yield RunSummary(spec=spec, verdict=Outcome.VIOLATED, details=VIOLATION)
            else:
                yield RunSummary(spec=spec, verdict=Outcome.HELD)


def minimized(tries: int, max_runs: int = 100) -> tuple[Shrink, StoredSchedule]:
    spec = RunSpec.from_file(CAMPAIGNS / "explore.toml", seed=1, backend="sim")
    original = StoredSchedule(1, tuple(action.entry for action in build_schedule(spec.load_campaign(), 1).actions))
    shrink = Shrink(
        StoredRun(Path("run"), replace(spec, schedule=original), VIOLATION, ()), tries=tries, max_runs=max_runs
    )
    shrink.minimize(FlakyExecutor(original.actions[-4]["id"]))
    return shrink, original


@pytest.mark.slow
def test_more_tries_find_a_flaky_violation() -> None:
    shrink, original = minimized(tries=2)
    assert shrink.attempts[0] == Attempt(len(original.actions), (Outcome.HELD, Outcome.VIOLATED), True)
    assert shrink.schedule is not None and shrink.schedule.actions == original.actions[-4:-3]
    assert shrink.stopped == "" and shrink.runs == sum(len(attempt.verdicts) for attempt in shrink.attempts)
    assert {attempt.verdicts for attempt in shrink.attempts if not attempt.violated} == {("held", "held")}

    shrink, original = minimized(tries=1)
    assert shrink.schedule is None and shrink.attempts == [Attempt(len(original.actions), (Outcome.HELD,), False)]


def test_result_still_violates_at_the_run_limit() -> None:
    shrink, original = minimized(tries=2, max_runs=5)
    assert shrink.stopped == "--max-runs 5" and shrink.runs == 5
    assert shrink.schedule is not None and original.actions[-4] in shrink.schedule.actions
    assert 1 < len(shrink.schedule.actions) < len(original.actions)


@pytest.mark.parametrize(("faults", "operations"), [(0, 0), (1, 1), (0, 3), (3, 0), (9, 9)])
def test_export_lowers_thresholds_to_the_remaining_actions(faults: int, operations: int, tmp_path: Path) -> None:
    """The thresholds of a generated campaign can exceed what remains after shrinking."""
    section = "\n[thresholds]\nfaults_applied = 5\noperations_ok = 2\ninvariants_exercised = 0\n"
    (tmp_path / "asking.toml").write_text((CAMPAIGNS / "everything.toml").read_text() + section)
    campaign = load_campaign(tmp_path / "asking.toml")
    generated = build_schedule(campaign, 1).actions
    some = [action for action in generated if action.what == "fault"][:faults]
    some += [action for action in generated if action.what == "admin"][:operations]
    (tmp_path / "x.toml").write_text(campaign_text(campaign, some, 7, "a comment"))
    thresholds = load_campaign(tmp_path / "x.toml").thresholds
    assert (thresholds.faults_applied, thresholds.operations_ok) == (min(5, faults), min(2, operations))
    assert thresholds.invariants_exercised == 0, "independent of the actions"


LATE = """
[campaign]
name = "late"
duration_s = 10

[[topics]]
name = "orders"

[[workload]]
kind = "admin"
action = "create_topic"
at_s = 9.9
topic = "new"

[[faults]]
kind = "kill"
at_s = 10
"""


def test_export_clamps_times_shifted_past_the_end(tmp_path: Path) -> None:
    (tmp_path / "late.toml").write_text(LATE)
    campaign = load_campaign(tmp_path / "late.toml")
    generated = [build_schedule(campaign, seed).actions for seed in range(1, 51)]
    late = next(actions for actions in generated if all((action.at_us or 0) > 10_000_000 for action in actions))
    (tmp_path / "x.toml").write_text(campaign_text(campaign, late, 7, "a comment"))
    exported = load_campaign(tmp_path / "x.toml")
    assert (exported.workload[0].at_s, exported.faults[0].at_s) == (9.9, 10)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["smoke", "zombie", "links", "everything", "explore"])
@pytest.mark.parametrize("seed", [1, 2])
def test_export_preserves_the_actions(name: str, seed: int, tmp_path: Path) -> None:
    campaign = load_campaign(CAMPAIGNS / f"{name}.toml")
    generated = build_schedule(campaign, seed)
    (tmp_path / "x.toml").write_text(campaign_text(campaign, generated.actions, 7, "a comment"))
    exported = load_campaign(tmp_path / "x.toml")
    assert (exported.seeds, exported.cluster, exported.topics, exported.duration_s) == (
        (7,),
        campaign.cluster,
        campaign.topics,
        campaign.duration_s,
    )
    found = {
        (action.kind, action.id): action for action in build_schedule(exported, 7).actions if action.what == "fault"
    }
    for action in (action for action in generated.actions if action.what == "fault"):
        other = found.pop((action.kind, action.id))
        assert (other.definition, other.target, other.when, other.until) == (
            action.definition,
            action.target,
            action.when,
            action.until,
        )
        assert (other.duration_us, other.after_us, other.pause_us) == (
            action.duration_us,
            action.after_us,
            action.pause_us,
        )
        written = next(
            (spec.at_s * 1e6 for spec in campaign.faults if spec.id == action.id and spec.at_s), action.at_us
        )
        assert abs((other.at_us or 0) - (written or 0)) <= JITTER_US
    assert not found
    admin = sorted(str(action.definition) for action in generated.actions if action.what == "admin")
    assert (
        sorted(str(action.definition) for action in build_schedule(exported, 7).actions if action.what == "admin")
        == admin
    )


def test_export_preserves_back_to_back_faults(tmp_path: Path) -> None:
    kills = "".join(f'[[faults]]\nkind = "kill"\nat_s = {at_s}\nduration_s = 1\n' for at_s in range(1, 7))
    (file := tmp_path / "x.toml").write_text(f'[campaign]\nname = "x"\nduration_s = 9\n{kills}')
    original = build_schedule(campaign := load_campaign(file), 7)
    file.write_text(campaign_text(campaign, original.actions, 7, "all is remaining"))
    assert build_schedule(load_campaign(file), 7).follows == original.follows
