"""Which runs did less work, which wins that costs, and what tied pairs rule out."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from scipy import stats

from kcontroller_chaos.analysis.clients.records.completed import Completed
from kcontroller_chaos.comparison import storage, wording
from kcontroller_chaos.comparison.fairness import withhold_unfair
from kcontroller_chaos.comparison.result import Comparison, ExcludedRun, Shortfall
from kcontroller_chaos.comparison.statistics import compare_figures
from kcontroller_chaos.comparison.work import Done, shortfalls
from kcontroller_chaos.evaluation.documents import Operation, Outages, Work
from kcontroller_chaos.evaluation.figures import FIGURES
from kcontroller_chaos.figures import Figure

PAIRS = 12
BY_NAME = {figure.name: figure for figure in FIGURES}


def done(
    status: str = "ok",
    why: str = "",
    action: str = "create_topic",
    moving: int = 0,
    partitions: int = 9,
    sent: int = 200,
    offline_s: Sequence[float] = (),
) -> Done:
    work = Work(partitions=partitions, unfinished={"reassignments": moving}, clients={"p: produce": sent}, balance_us=1)
    if offline_s:
        work["outages"] = Outages(count=len(offline_s), total_us=round(sum(offline_s) * 1e6))
    return Done([Operation(id="admin-0", action=action, status=status, why=why)], work)


@pytest.mark.parametrize(
    ("a", "b", "same_plan", "less"),
    [
        (done(), done("fail", partitions=3), True, "B"),
        (done("fail", "this"), done("fail", "that"), True, ""),
        (done(), done("info"), True, "B"),
        (done("info"), done("fail"), True, "B"),
        (done("info", "batch 1"), done("info", "batch 1"), True, ""),
        (done("info", "batch 1"), done("info", "batch 2"), True, "AB"),
        (done(action="execute_plan"), done(action="execute_plan"), False, ""),
        (done(action="execute_plan"), done("info", action="execute_plan"), False, "B"),
        (done("info", action="execute_plan"), done("info", action="execute_plan"), False, "AB"),
        (done(action="cancel_reassignment"), done("fail", action="cancel_reassignment"), True, "AB"),
        (done(), done(moving=1), True, "B"),
        (done(moving=1), done(moving=1), True, ""),
        (done(), done(partitions=8), False, "B"),
        (done(action="delete_topic", partitions=3), done("fail", action="delete_topic"), True, "B"),
        (done(), done(sent=180), True, ""),
        (done(), done(sent=179), True, "B"),
        (done(sent=12), done(sent=3), True, ""),
        (done(), done(offline_s=[0.2]), True, "B"),
        (done(offline_s=[3, 3]), done(offline_s=[3.5, 3.5]), True, ""),
        (done(offline_s=[3, 3]), done(offline_s=[3.5, 3.6]), True, "B"),
        (done(offline_s=[9]), done(offline_s=[1, 1]), True, "AB"),
    ],
)
def test_which_run_did_less(a: Done, b: Done, same_plan: bool, less: str) -> None:
    pair = (("A", a, b), ("B", b, a))
    assert "".join(name for name, own, other in pair if any(shortfalls(own, other, same_plan=same_plan))) == less


def test_polls_repeats_and_final_reads_are_no_work() -> None:
    steps: list[dict[str, Any]] = [
        {"f": "produce"},
        {"f": "produce", "type": "fail"},
        {"f": "consume", "records": []},
        {"f": "consume", "records": [[0, 0, "a"], [1, 0, "b"], [2, 0, "c"]]},
        *({"f": "client-consume", "topic": "t", "value": value} for value in "aab"),
        {"f": "final-read"},
    ]
    completed = Completed()
    assert len(list(completed.counting({"workload": "w", "type": "ok"} | step for step in steps))) == len(steps)
    assert completed.counts == {"w: produce": 1, "w: consume": 3, "w: client-consume": 2}


def compared(values: Mapping[str, tuple[float, float]], less: Sequence[Shortfall] = ()) -> Comparison:
    """Every seed has the same values of A and B."""
    measured = [(BY_NAME[name], dict.fromkeys(range(PAIRS), pair)) for name, pair in values.items()]
    figures = withhold_unfair(compare_figures(measured), FIGURES, less)
    return Comparison(
        campaign="c", backend="sim", a={}, b={}, seeds=tuple(range(PAIRS)), diverged=(), excluded=(), figures=figures,
        notes=(), shortfalls=tuple(less),
    )  # fmt: skip


def b_did_less(count: int = PAIRS, share: float | None = None) -> list[Shortfall]:
    kind = "admin" if share is None else "clients"
    return [Shortfall(seed=seed, variant="B", kind=kind, cause="why", share=share or 0) for seed in range(count)]


@pytest.mark.parametrize(
    ("name", "values", "less", "conclusion"),
    [
        ("leader_moves", (7, 1), b_did_less(), "B did less work"),
        ("leader_moves", (1, 7), b_did_less(), "A is better"),
        ("leader_moves", (7, 1), b_did_less(6), "B is better"),  # six other pairs suffice for one figure
        ("leader_moves", (7, 1), b_did_less(7), "B did less work"),
        ("leader_moves", (7, 1), b_did_less(share=0.1), "B is better"),
        ("records_lost", (50, 0), b_did_less(share=0.49), "B did less work"),
        ("records_lost", (50, 0), b_did_less(share=0.5), "B is better"),
        ("records_lost", (50, 31), b_did_less(share=0.6), "B did less work"),
        ("records_lost", (50, 29), b_did_less(share=0.6), "B is better"),
        ("client_unavailable_s", (1, 9), b_did_less(share=0.2), "A is better"),
        ("writes_acknowledged", (1, 9), b_did_less(), "B did less work"),
    ],
)
def test_a_win_must_not_come_from_less_work(
    name: str, values: tuple[float, float], less: list[Shortfall], conclusion: str
) -> None:
    comparison = compared({name: values}, less)
    assert wording.rows(comparison)[0][-1] == conclusion
    assert (comparison.figures[0].better is None) == ("less" in conclusion)
    assert f"B did less work in {len(less)} of {PAIRS} pairs" in wording.warning(comparison)


def test_outages_cost_only_the_wins_that_they_can_explain() -> None:
    figures = [*FIGURES, Figure("of_a_plugin", "of a plugin", "")]
    results = compare_figures([(one, dict.fromkeys(range(PAIRS), (2, 1))) for one in figures if one.lower_is_better])
    less = [Shortfall(seed=seed, variant="B", kind="offline", cause="why") for seed in range(PAIRS)]
    assert {one.name for one in withhold_unfair(results, figures, less) if one.better != "B"} == {
        "recovery_ms", "leader_moves", "leader_imbalance", "final_leader_imbalance", "rack_leader_imbalance",
        "final_rack_leader_imbalance", "of_a_plugin",
    }  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("name", ["recovery_ms", "writes_acknowledged"])
@pytest.mark.parametrize("values", [(7, 1), (1, 7)])
@pytest.mark.parametrize(("of_winner", "count", "wins"), [(True, 1, True), (True, 6, False), (False, 6, True)])
def test_a_win_must_survive_the_pairs_that_the_winner_did_not_finish(name, values, of_winner, count, wins) -> None:
    (result,) = compare_figures([(BY_NAME[name], dict.fromkeys(range(PAIRS), values))])
    (variant,) = (one for one in "AB" if (one == result.ahead) == of_winner)
    (fair,) = withhold_unfair([result], FIGURES, (), {(name, variant): range(PAIRS, PAIRS + count)})
    assert fair.withheld == ("" if wins else "did less work")


def test_a_balance_that_does_not_last_is_no_win() -> None:
    def conclusions(final: int, preferred: int, less: Sequence[Shortfall] = ()) -> list[str]:
        values = {"": (2, 3), "final_": (5, final), "preferred_": (5, preferred)}
        comparison = compared({f"{prefix}leader_imbalance": pair for prefix, pair in values.items()}, less)
        return [row[-1] for row in wording.rows(comparison)]

    assert conclusions(5, 9) == ["A is better", "no clear difference", "A is better"]
    assert conclusions(9, 1) == ["A ends worse", "A ends worse", "B is better"]
    assert conclusions(1, 1, b_did_less()) == ["A is better", "B did less work", "B did less work"]


def test_equal_differences_bound_a_rate_and_not_a_size() -> None:
    comparison = compared({"leader_moves": (3, 3), "replicas_moved": (3, 5)})
    for figure, trials in zip(comparison.figures, (PAIRS, PAIRS - 1), strict=True):
        exact = stats.binomtest(0, trials, alternative="less").proportion_ci(1 - 0.05 / 2).high
        assert comparison.exception_rate(figure) == pytest.approx(exact)
    assert [row[4] for row in wording.rows(comparison)] == ["all pairs tie", "+2 in all pairs"]
    assert wording.notes(comparison)[:2] == [
        '"all pairs tie": up to 27 % of other seeds may still show a difference, of any size.',
        '"+2 in all pairs": up to 29 % of other seeds may still show another difference.',
    ]


def test_a_stored_comparison_has_the_current_names_of_invariants(tmp_path: Path) -> None:
    excluded = ExcludedRun(seed=1, variant="B", verdict="violated", cause="failovers-end, epochs-grow", command="")
    storage.write_comparison(replace(compared({"leader_moves": (7, 1)}), excluded=(excluded,)), tmp_path)
    assert storage.read_comparison(tmp_path / storage.FILE).excluded[0].cause == "failovers-complete, epochs-grow"


def test_a_stored_comparison_keeps_its_shortfalls_and_an_older_one_opens(tmp_path: Path) -> None:
    storage.write_comparison(comparison := compared({"leader_moves": (7, 1)}, b_did_less()), tmp_path)
    file = tmp_path / storage.FILE
    assert storage.read_comparison(file) == comparison
    older = json.loads(file.read_text())
    del older["shortfalls"], older["unused"], older["figures"][0]["withheld"], older["figures"][0]["exception_rate"]
    file.write_text(json.dumps(older))
    assert storage.read_comparison(file) == compared({"leader_moves": (7, 1)})


def test_numbers_that_differ_by_seed_are_those_of_a_named_seed():
    def line(*counts):
        causes = (f"produce succeeded {count} times instead of 271" for count in counts)
        less = [Shortfall(seed=seed, variant="B", kind="clients", cause=cause) for seed, cause in enumerate(causes, 1)]
        return wording.shortfalls(compared({}, less))

    assert line(152, 90) == ["B, seeds 1, 2: in seed 1, produce succeeded 152 times instead of 271"]
    assert line(152, 152) == ["B, seeds 1, 2: produce succeeded 152 times instead of 271"]
