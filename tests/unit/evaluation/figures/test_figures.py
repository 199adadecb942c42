"""The figures of small histories, against values that follow from the definitions in docs/4-internals/figures.md."""

import json
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.analysis.clients.programs.read_anomalies import ANOMALIES
from kcontroller_chaos.catalogue.figures import plugin_figures
from kcontroller_chaos.evaluation.figures import FIGURES, figures, unmeasured
from kcontroller_chaos.evaluation.final_balance import FinalImbalance
from kcontroller_chaos.evaluation.verdict import evaluate_history, evaluate_run
from kcontroller_chaos.evaluation.work import completed_work
from kcontroller_chaos.figures import Figure
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.history.rundir import read_document
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.cluster_zxids import ended, engine, made, write
from tests.tools.stored_runs import RUNS
from tests.tools.tiers import exhaustive_except_every

TOPIC, MARKER = "/brokers/topics/t", "/admin/delete_topics/t"
RECORD_FIGURES = {"records_acknowledged", "records_lost", "offsets_rewritten", "client_unavailable_s"}
RECORD_FIGURES |= {"records_duplicated", "records_skipped", "records_reprocessed"}
RECORD_FIGURES |= {"consumer_recovery_s", "consumer_lag", "rebalances", "commits_rewound", "aborted_inputs_handled"}
SERVICE_FIGURES = {"failover_ms", "writes_acknowledged", "writes_lost", "respawns", "unexplained_respawns", *ANOMALIES}


def broker(number, **value):
    """Registers a broker as Kafka does: it creates the znode without data, and sets it in the same transaction."""
    txn = write(0, f"0x{number}", ops={f"/brokers/ids/{number}": value})
    return txn | {"ops": [{**txn["ops"][0], "type": "create", "data": None, "ephemeral": True}, *txn["ops"]]}


def expire(number):
    return {**write(0, f"0x{number}", ops={}), "type": "close-session"}


def exited(number):
    return engine("process.exited", node=number, status=-9)


def topic(*replicas):
    return write(0, "0xa", ops={TOPIC: {"partitions": dict(enumerate(replicas))}})


def leads(partition, leader):
    state = {"controller_epoch": 1, "leader": leader, "leader_epoch": 0, "isr": [1]}
    return write(0, "0xa", ops={f"{TOPIC}/partitions/{partition}/state": state})


def history(*steps, racks=(None, None, None), end_s=10):
    """Brokers 1, 2 and 3 each have a replica of partitions 0, 1 and 2, and lead one. A step is (seconds, *events)."""
    brokers = [broker(number, rack=rack) for number, rack in enumerate(racks, 1)]
    start = (0, *brokers, engine("run.started"), topic(*[[1, 2, 3]] * 3), leads(0, 1), leads(1, 2), leads(2, 3))
    end = () if end_s is None else ((end_s, engine("run.ended")),)
    timed = [(at_s, event) for at_s, *events in (start, *steps, *end) for event in events]
    return build_history(
        event | {"t_us": int(at_s * 1e6), "seq": order, "zxid": order} for order, (at_s, event) in enumerate(timed)
    )


def measure(*steps, **options):
    return figures(history(*steps, **options), [])


def test_a_balanced_cluster_without_racks_or_faults():
    assert measure() == unmeasured() | {
        "leaderless_partition_s": 0,
        "recovery_ms": None,
        "leader_moves": 0,
        "leader_imbalance": 0,
        "rack_leader_imbalance": None,
        "replica_imbalance": 0,
        "rack_replica_imbalance": None,
        "replicas_moved": 0,
        **dict.fromkeys(RECORD_FIGURES | SERVICE_FIGURES),
    }


def test_a_failover_counts_although_the_leader_is_restored():
    result = measure((1, exited(1)), (3, expire(1)), (4, leads(0, 2)), (6, broker(1)), (7, leads(0, 1)))
    assert (result["leaderless_partition_s"], result["leader_moves"]) == (3, 2)
    # The live brokers lead (2, 1) for 2 s, then (0, 2, 1) for 1 s.
    assert result["leader_imbalance"] == pytest.approx((0.5 * 2 + 1 * 1) / 10)


@pytest.mark.parametrize("loss", [exited(1), expire(1), ended(0, "0xa", "/brokers/ids/1")])
def test_a_leader_that_is_not_live_does_not_count_until_it_registers_again(loss):
    result = measure((2, loss), (6.5, broker(1)))
    assert (result["leaderless_partition_s"], result["leader_moves"]) == (4.5, 0)


def test_the_end_of_a_former_session_does_not_affect_a_new_registration():
    again = {**broker(1), "session": "0x11"}
    assert measure((1, ended(0, "0xa", "/brokers/ids/1"), again), (2, expire(1)))["leaderless_partition_s"] == 0


@pytest.mark.parametrize(("leader", "moves"), [(1, 0), (2, 1)])
def test_after_an_offline_period_only_another_broker_is_a_move(leader, moves):
    result = measure((1, leads(0, -1)), (3, leads(0, leader)))
    assert (result["leaderless_partition_s"], result["leader_moves"]) == (2, moves)


def test_a_new_partition_has_no_leader_until_its_first_one_and_is_no_move():
    result = measure((5, topic(*[[1, 2, 3]] * 3, [1])), (7, leads(3, 1)))
    assert (result["leaderless_partition_s"], result["leader_moves"], result["replicas_moved"]) == (2, 0, 0)
    assert result["replica_imbalance"] == pytest.approx((4 - 10 / 3) * 5 / 10, abs=1e-6)


def test_racks_sum_their_live_brokers():
    result = measure((4, exited(1)), racks="aab")
    assert result["rack_leader_imbalance"] == pytest.approx((2 - 1.5) * 4 / 10)
    assert result["rack_replica_imbalance"] == pytest.approx((6 - 4.5) * 4 / 10)


def test_a_reassignment_counts_the_replicas_that_it_adds():
    rest = [[1, 2, 3]] * 2
    steps = (1, topic([1], *rest)), (2, topic([3, 2, 1], *rest)), (3, topic([2, 3], *rest)), (4, topic([3, 2], *rest))
    assert measure(*steps)["replicas_moved"] == 2


def test_a_topic_does_not_count_while_it_is_marked_for_deletion():
    marked = (2, made(0, "0xa", MARKER), leads(0, -1))
    assert measure(marked, (6, ended(0, "0xa", TOPIC, MARKER)))["leaderless_partition_s"] == 0
    assert measure(marked, (6, ended(0, "0xa", MARKER)))["leaderless_partition_s"] == 4


def test_a_recreated_topic_starts_afresh():
    result = measure((2, ended(0, "0xa", TOPIC)), (4, topic([4]), leads(0, 2)))
    assert (result["leader_moves"], result["replicas_moved"]) == (0, 0)
    assert result["leader_imbalance"] == pytest.approx((1 - 1 / 3) * 6 / 8)


def test_time_without_a_live_broker_has_no_imbalance():
    result = measure((0, leads(0, 2)), (5, exited(1), exited(2), exited(3)))
    assert (result["leaderless_partition_s"], result["leader_imbalance"]) == (15, 1)


def test_rejected_and_unreadable_writes_change_nothing():
    rejected = leads(0, 2)
    rejected["ops"].append({"type": "error", "code": -103})
    paths = (TOPIC, f"{TOPIC}/partitions/0/state", f"{TOPIC}/partitions/9/state", "/brokers/ids/x", "/my/state")
    unreadable = write(0, "0xa", ops=dict.fromkeys(paths, "{"))
    assert measure((1, rejected, unreadable)) == measure()


def test_the_shutdown_after_the_run_is_left_out():
    assert measure((11, leads(0, 2), exited(3)), (12, expire(3))) == measure()


def test_an_unfinished_run_is_measured_until_its_last_event():
    assert measure((1, exited(1)), (3, expire(1)), end_s=None)["leaderless_partition_s"] == 2


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([("yes", 1500), ("nothing to recover", None), ("yes", 500)], 1.5),
        ([("yes", 1500), ("no", None)], None),
        ([("nothing to recover", None)], None),
    ],
)
def test_recovery_time_is_the_longest_if_all_are_known(entries, expected):
    recovery = [{"recovered": recovered, "recovery_us": t_us} for recovered, t_us in entries]
    assert figures(history(), recovery)["recovery_ms"] == expected


def test_runs_that_measure_nothing():
    assert set(unmeasured().items()) == {(name, None) for name in (*(one.name for one in FIGURES), *RECORD_FIGURES)}
    assert figures(build_history([]), []) == unmeasured()
    assert figures(replace(history(), log_error="unreadable"), []) == unmeasured()
    assert measure((0, ended(0, "0xa", TOPIC))) == unmeasured()
    assert evaluate_history(history(), invariants=(), run={"system": {"command": ["x"]}})["figures"] == unmeasured()


@pytest.mark.slow
@pytest.mark.parametrize("stored", exhaustive_except_every(4, RUNS), ids=lambda path: path.name)
def test_checking_a_stored_run_again_measures_it(stored, tmp_path):
    run = Path(shutil.copytree(stored, tmp_path / "run"))
    if json.loads((run / "run.json").read_text())["schema"] < 3:
        assert set(read_document(run / "verdicts.json")["figures"].values()) == {None}
    result = evaluate_run(run)["figures"]
    assert 0.6 < result["leaderless_partition_s"] < 1.2, "one leader was killed, and its session lasts 1 s"
    assert result["leader_moves"] >= 2


def evaluated(*steps, added=(), **options):
    return evaluate_history(history(*steps, **options), invariants=(), plugin_figures=added)


def final(*steps, **options):
    values = evaluated(*steps, **options)["figures"]
    return tuple(values[f"{name}_imbalance"] for name in ("final_leader", "preferred_leader", "final_replica"))


def test_the_final_balance_is_that_of_the_last_moment():
    assert final() == (0, 2, 0)  # broker 1 is the first replica of all three partitions
    assert final((9.9, leads(1, 1), leads(2, 1))) == (2, 2, 0)
    assert final((1, leads(1, 1)), (2, leads(1, 2)), (11, leads(2, 1))) == (0, 2, 0)
    assert final(end_s=None) == (None, None, None)
    values = evaluated(racks=("a", "a", "b"))["figures"]
    assert [values[f"{name}_imbalance"] for name in ("final_rack_leader", "preferred_rack_leader")] == [0.5, 1.5]
    assert values["final_rack_replica_imbalance"] == 1.5


def test_a_drained_broker_does_not_count_but_an_unused_one_does():
    assert final((1, topic([1, 2], [2, 1], [1, 2]), leads(2, 1))) == (0.5, 0.5, 0)
    assert final((1, broker(4))) == (0.25, 2.25, 0.75)


def test_a_dead_broker_counts_for_its_replicas_only():
    assert final((1, exited(1), leads(0, 2))) == (0.5, 2, 0)


def test_a_pair_counts_a_broker_unless_both_runs_drained_it():
    spread, piled = evaluated()["brokers"], evaluated((1, topic([1, 2], [1, 2], [1, 2])))["brokers"]
    replicas = FinalImbalance("replicas")
    assert (replicas.over(piled, piled), replicas.over(piled, spread), replicas.over(spread, piled)) == (0, 1, 0)


@pytest.mark.parametrize(
    ("function", "problem"),
    [
        (lambda run: 1 / 0, "raised ZeroDivisionError"),
        (lambda run: sys.exit(3), "raised SystemExit"),
        (lambda run: float("nan"), "returned nan"),
        (lambda run: "3", "returned '3'"),
        (lambda run: True, "returned True"),
        (lambda run: 1e300, "beyond"),
        (lambda run: 10**400, "OverflowError"),
    ],
)
def test_a_failing_figure_is_unmeasured_and_changes_nothing_else(function, problem):
    plain, verdicts = evaluated(), evaluated(added=[Figure("mine", "mine", "", measure=function)])
    assert verdicts["figures"] == plain["figures"] | {"mine": None}
    (note,) = verdicts["notes"]
    assert note.startswith("unmeasured figure mine: ") and problem in note
    (coded,) = verdicts.pop("coded_notes")
    assert (coded["code"], coded["names"]) == ("unmeasured-figure", ["mine"])
    assert verdicts | {key: plain[key] for key in ("figures", "notes", "plugin_figures")} == plain


def test_a_plugin_takes_a_built_in_name_but_not_its_limit():
    def vandal(run):
        run.txns[0].clear()
        return 7

    run = {"thresholds": {"max_leaderless_partition_s": 1}}
    mine = Figure("leaderless_partition_s", "mine", "x", lower_is_better=False, measure=vandal)
    verdicts = evaluate_history(shared := history(), invariants=(), run=run, plugin_figures=[mine])
    assert verdicts["figures"]["leaderless_partition_s"] == 7 and shared.txns[0]
    assert verdicts["plugin_figures"] == [{"name": mine.name, "label": "mine", "unit": "x", "lower_is_better": False}]
    assert [entry["verdict"] for entry in verdicts["invariants"]] == ["held"]


@pytest.mark.parametrize(
    ("offers", "message"),
    [
        ([len], "is not a kcontroller_chaos.figures.Figure"),
        ([Figure("a.b", "x", "", measure=len)], "must match"),
        ([Figure("a", "x\ny", "", measure=len)], "`label` of a must be one line"),
        ([Figure("a", "x", "", len)], "pass the function as `measure=`"),
        ([Figure("a", "x", "")], "`measure` of a"),
        ([Figure("a", "x", "", measure=len)] * 2, "two plugins"),
    ],
)
def test_an_invalid_figure_is_rejected(offers, message):
    with pytest.raises(UsageError, match=message):
        plugin_figures([("mine", offer) for offer in offers])


ONE_DEATH = """
[campaign]
name = "one-death"
duration_s = 12

[cluster]
nodes = 4
racks = { 0 = "a", 1 = "a", 2 = "b", 3 = "b" }
session_timeout_ms = 1000

[[topics]]
name = "orders"
replicas = [[0, 1, 2], [0, 1, 3], [1, 2, 3], [1, 0, 2], [2, 3, 0], [2, 3, 1], [3, 0, 1], [3, 0, 2]]

[[faults]]
kind = "kill"
target = "node:0"
at_s = 1
duration_s = 8
"""


def test_a_simulated_run_shows_the_effect_of_a_selector():
    spec = RunSpec(campaign=ONE_DEATH, backend="sim", keep=False)
    stock, spread = (
        run.details for run in InProcessExecutor().run([spec, replace(spec, selectors={"offline": "least-loaded"})])
    )
    (fault,), (recovery,) = stock["faults"], stock["recovery"]
    down_s = (recovery["published_us"] - fault["applied_us"]) / 1e6
    # Broker 0 leads two partitions. Creating the topic adds a few milliseconds for each of the eight.
    assert stock["figures"]["leaderless_partition_s"] == pytest.approx(2 * down_s, abs=0.05)
    assert stock["figures"]["recovery_ms"] == recovery["recovery_us"] / 1000
    assert stock["figures"]["leader_moves"] == spread["figures"]["leader_moves"] == 2
    # The survivors lead (4, 2, 2) or (3, 3, 2) partitions.
    assert stock["figures"]["leader_imbalance"] > 2 * spread["figures"]["leader_imbalance"] > 0
    assert {name for name, value in stock["figures"].items() if value is None} == RECORD_FIGURES | SERVICE_FIGURES | {
        "plan_duration_s",
        "longest_outage_s",
    }


@pytest.mark.parametrize(
    ("steps", "outages"),
    [
        ([(1, exited(1)), (5, expire(1), leads(0, -1)), (5.09, leads(0, 2))], None),
        ([(5, leads(0, -1)), (5.11, leads(0, 2))], {"count": 1, "total_us": 110_000}),
        ([(5, leads(0, -1), leads(1, -1)), (6, leads(0, 1))], {"count": 2, "total_us": 6_000_000}),
        ([(5, write(0, "0xa", ops={MARKER: ""}), leads(0, -1))], None),
    ],
    ids=["failover", "short outage", "until the end", "deletion"],
)
def test_outages_of_partitions(steps, outages):
    assert completed_work(history(*steps)).get("outages") == outages
