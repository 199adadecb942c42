"""The aggregates of one report, against values that are computed by hand.

Each table has runs in a second setup, and in a campaign with a similar name, which must stay in their own rows.
"""

import gzip
import json
from dataclasses import astuple
from math import inf

import pytest

from kcontroller_chaos.evaluation.coverage import Plan, invariant_shortfall
from kcontroller_chaos.history.upgrade import SCHEMA
from kcontroller_reports.aggregates.coverage import KindCoverage
from kcontroller_reports.aggregates.outages import summarize_outages
from kcontroller_reports.inputs.read import find_sources, read_rows
from kcontroller_reports.report import write_report
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.store import Store, merge

SIM = {"backend": "sim"}


def run(campaign, seed, overall="held", *, info=None, day=2, hour=3, **verdicts):
    """Returns a line of a shard summary. The run takes 10 s, by default on the backend `process`."""
    info = {"backend": "process"} | (info or {})
    start = f"2026-01-{day:02}T{hour:02}:{seed:02}"
    name = f"{info['backend']}-{day}-{hour}-{seed}"
    info |= {"schema": SCHEMA, "run": name, "campaign": {"name": campaign, "sha256": "ab"}, "seed": seed}
    info |= {"schedule": {"sha256": "cd"}, "started": f"{start}:00.000Z", "ended": f"{start}:10.000Z"}
    verdicts = {"schema": SCHEMA, "overall": overall, "ended": True} | verdicts
    return {"format": 1, "directory": f"{campaign}/{name}", "run": info, "verdicts": verdicts}


def write_runs(path, runs):
    path.write_bytes(gzip.compress("".join(f"{json.dumps(line)}\n" for line in runs).encode()))
    return path


@pytest.fixture(scope="module")
def summary(spark, tmp_path_factory):
    root = tmp_path_factory.mktemp("aggregates")
    runs = [*FAULT_RUNS, *FAILED_RUNS, *INVARIANT_RUNS, *FIGURE_RUNS, *LIMIT_RUNS, *CLIENT_RUNS, *HISTORY_RUNS]
    write_runs(root / "a.runs.jsonl.gz", reversed(runs))
    write_runs(root / "copies.runs.jsonl.gz", [FAULT_RUNS[0], FAILED_RUNS[0], FIGURE_RUNS[0], CLIENT_RUNS[0]])
    return write_report(spark, find_sources(spark, [root]), root / "out").summary


def rows(table, **wanted):
    """Returns the rows with these field values, as tuples."""
    return [astuple(row) for row in table if all(getattr(row, name) == value for name, value in wanted.items())]


def run_name(directory):
    return directory.partition("#")[2]


# --- faults and recoveries ---


def fault(name, apply_us=1, observe_us=1, recovery=None, *, asked_us=1000, **fields):
    """Returns a fault and its recovery. A delay of None means a failed step. `recovery` is a time or an outcome."""
    kind, _, mode = name.partition(":")
    entry = {"kind": kind, "mode": mode or None, "asked_us": asked_us, "status": "healed", "why": ""}
    if apply_us is not None:
        entry |= {"applied_us": asked_us + apply_us, "healed_us": 9000}
        if observe_us is not None:
            entry["observed_us"] = asked_us + apply_us + observe_us
    if recovery is None:
        return entry | fields, None
    outcome = {"recovered": recovery} if isinstance(recovery, str) else {"recovered": "yes", "recovery_us": recovery}
    return entry | fields, {"start_us": entry["observed_us"], **outcome}


def faults(*pairs):
    entries = []
    recoveries = []
    for number, (entry, recovery) in enumerate(pairs):
        entries.append({"id": f"fault-{number}"} | entry)
        if recovery is not None:
            recoveries.append({"fault": entries[-1]["id"]} | recovery)
    return {"faults": entries, "recovery": recoveries}


def recoveries(name, count):
    return [fault(name, recovery=took_us) for took_us in range(count, 0, -1)]


FAULT_RUNS = [
    run("faults", 1, **faults(
        fault("kill", 10, 100, 400, state=["electing", "reassigning"]),
        fault("kill", 20, 300, 100, state=["electing"]),
        fault("kill", 90, 800, "no", state=[]),
    )),
    run("faults", 2, **faults(
        fault("kill", 30, 200, 200, state=["electing"]),
        fault("kill", 40, 400, "nothing to recover"),
        fault("kill", None, status="skipped", why="no target", state=["deleting"]),
        fault("kill", None, status="not-applied", why="node 7 is down"),
        fault("kill", 50, None, why="no evidence"),
    )),
    run("faults-2", 3, **faults(
        fault("kill", None, status="not-applied", why="node 12 is down"),
        fault("kill", 60, 500, "no", status="not-healed", healed_us=None),
    )),
    run("faults", 1, info=SIM, **faults(
        fault("kill", 5, 6, 7),
        fault("kill", None, status="not-applied", why="node 7 is down"),
    )),
    run("faults", 4, **faults(
        fault("pause", 1, 1, id="on-two-nodes", node="1"),
        fault("pause", 1, 2, 50, id="on-two-nodes", node="2"),
        fault("stall", recovery="nothing to recover"),
        fault("depose"),
        *(pair for count in (2, 3, 19, 20, 99, 100, 601) for pair in recoveries(f"latency:x{count}", count)),
    )),
]  # fmt: skip


def test_recovery_without_an_end_counts_as_infinitely_long(summary):
    assert rows(summary.recovery, fault="kill") == [
        ("process", "kill", 5, 2, 1, 400, None, None, inf, (100, 200, 400, inf, inf)),
        ("sim", "kill", 1, 0, 0, None, None, None, 7, (7,)),
    ]


@pytest.mark.parametrize(
    ("count", "percentiles"),
    [
        (2, (None, None, None)),
        (3, (2, None, None)),
        (19, (10, None, None)),
        (20, (10, 19, None)),
        (99, (50, 95, None)),
        (100, (50, 95, 99)),
        (601, (301, 571, 595)),
    ],
)
def test_percentiles_are_nearest_ranks_and_need_enough_values(summary, count, percentiles):
    (row,) = (row for row in summary.recovery if row.fault == f"latency:x{count}")
    assert (row.p50_us, row.p95_us, row.p99_us) == percentiles
    assert row.max_us == count
    assert row.times == tuple(range(1, count + 1, 2 if count == 601 else 1))


def outages(*longest, resolution_us=10, idle=()):
    """Each entry is a fault's id, its outage, the partition and whether it was unfinished."""
    entries = [dict(zip(("fault", "outage_us", "partition", "unfinished"), entry, strict=True)) for entry in longest]
    return {"longest": entries, "resolution_us": resolution_us, "topics_without_producer": idle}


@pytest.mark.exhaustive
def test_outages_are_aggregated_by_fault_with_what_was_measured(spark, tmp_path):
    injected = faults(
        fault("kill", id="k"),
        fault("pause", id="p", node="1"),
        fault("pause", id="p", node="2"),
        fault("stall", None, status="skipped"),
    )
    first = outages(("k", 30, "a-0", True), ("p", None, None, False), (None, 7, "a-1", True), idle=["y", "x"])
    second = outages(("p", 0, None, False), ("k", 50, "a-2", False), resolution_us=20, idle=["x"])
    runs = [
        run(
            "new",
            1,
            outages=first | {"request_timeouts_s": [30, None, 0.5], "session_timeout_s": 6},
            records={"client_unavailable_s": 9},
            **injected,
        ),
        run("new", 2, outages=second, **injected),
        run("old", 3, records={"client_unavailable_s": 2.5}, **injected),
        run("no-producer", 4),
        run("release", 7, info={"versions": {"kafka": "3.9.1"}}),
        run("no-producer", 5, info=SIM, **faults(fault("partition:all"))),
        run("service", 6, info={"system": {"command": ["mine"]}}, figures={"client_unavailable_s": 1}),
    ]
    write_runs(tmp_path / "a.runs.jsonl.gz", runs)

    found = summarize_outages(read_rows(spark, find_sources(spark, [tmp_path])))

    assert rows(found.by_fault) == [
        ("process", None, 0, 0, 7, True, "a-1", False, (), 0, 0, (), None, None, None, 0),
        ("process", "kill", 3, 2, 50, False, "a-2", False, (), 0, 0, (), None, None, None, 0),
        ("process", "pause", 3, 1, 0, False, None, False, (), 0, 0, (), None, None, None, 0),
        ("sim", "partition:all", 1, 0, None, False, None, False, (), 0, 0, (), None, None, None, 0),
    ]
    assert rows(found.coverage) == [
        ("process", 4, False, 2, 20, 1, 2_500_000, 2, ("x", "y"), False, False, (None, 0.5, 30), (None, 6)),
        ("process · Kafka 3.9.1", 1, False, 0, None, 0, None, 0, (), True, False, (None,), (None,)),
        ("process · program mine", 1, True, 0, None, 1, 1_000_000, 0, (), False, False, (None,), (None,)),
        ("sim", 1, False, 0, None, 0, None, 0, (), False, False, (None,), (None,)),
    ]


def test_fault_on_two_nodes_has_one_recovery(summary):
    assert rows(summary.recovery, fault="pause") == [("process", "pause", 1, 0, 0, None, None, None, 50, (50,))]


def test_idle_fault_has_a_recovery_row_but_an_unmeasured_fault_has_none(summary):
    assert rows(summary.recovery, fault="stall") == [("process", "stall", 0, 0, 1, None, None, None, None, ())]
    assert rows(summary.recovery, fault="depose") == []


def test_faults_are_counted_by_step_with_median_delays(summary):
    kill = summary.fault_kinds[0]
    assert (kill.setup, kill.fault) == ("process", "kill")
    assert (kill.asked, kill.skipped, kill.applied, kill.observed, kill.healed) == (10, 1, 7, 6, 6)
    assert (kill.apply_p50_us, kill.apply_max_us, kill.observe_p50_us, kill.observe_max_us) == (40, 90, 300, 800)


def test_faults_that_failed_at_different_steps_all_count(summary):
    assert [(row.setup, row.failed) for row in summary.fault_kinds if row.failed] == [("process", 4), ("sim", 1)]


def test_failed_faults_are_grouped_by_reason_without_numbers(summary):
    assert [(row.setup, row.why, row.n) for row in summary.fault_failures] == [
        ("process", "node 12 is down", 2),
        ("process", "no evidence", 1),
        ("process", "not-healed", 1),
        ("sim", "node 7 is down", 1),
    ]


def test_coverage_counts_each_state_of_each_applied_fault(summary):
    assert KindCoverage("kill", 8, 4, {"electing": 3, "reassigning": 1}) in summary.coverage.kinds
    assert summary.coverage.runs_not_recorded == 5  # four of FAULT_RUNS, and one of FAILED_RUNS


# --- failures ---


def violation(name, began_us=None, kind="safety", known=""):
    return {"name": name, "kind": kind, "verdict": "violated", "began_us": began_us, "known": known, "seen": f"{name}!"}


def known_run(seed, name):
    return run("fencing", seed, "violated", invariants=[violation(name, known="KAFKA-1")], expected=["KAFKA-1"])


def unobserved(seed, detail):
    parts = {"observed": {"verdict": "environment", "detail": detail}}
    return run("fencing", seed, "environment", parts=parts, invariants=[violation("converges", kind="liveness")])


FAILED_RUNS = [
    run(
        "fencing", 2, "violated",
        invariants=[
            violation("converges", 1000, "liveness"),
            violation("isr-shrinks", 500, known="KAFKA-1"),
            violation("a-later-one", 5000),
            violation("an-untimed-one"),
            violation("fenced", 3000),
        ],
        **faults(
            fault("bounce", asked_us=2999, node="1"),
            fault("reset", asked_us=3000),
            fault("flap:zookeeper", asked_us=100),
        ),
    ),
    known_run(10, "fenced"),
    run("fencing-2", 1, "violated", invariants=[violation("fenced", 1), violation("converges", 2, "liveness")]),
    *(known_run(seed, "isr-shrinks") for seed in (11, 12, 13, 14, 15)),
    *(run("fencing", seed, "violated", invariants=[violation("converges", 1, "liveness")]) for seed in (3, 4, 5)),
    run(
        "fencing", 6, "violated",
        invariants=[violation("max_records_lost", 1, "liveness"), violation("converges", 2, "liveness")],
    ),
    run("fencing", 7, "violated", invariants=[violation("owner:/locks/1")]),
    run("fencing", 8, "violated", invariants=[violation("owner:/locks/2")]),
    unobserved(20, "fault-0 took 5 s"),
    unobserved(21, "fault-11 took 2.5 s"),
    run("fencing", 22, "violated", invariants=[violation("fenced", known="KAFKA-1")], expected=["KAFKA-1"],
        unexpected="environment", parts={"healed": {"verdict": "environment", "detail": "stuck"}}),
    run("fencing", 23, "unknown", ended=False),
    run("fencing", 2, "violated", info=SIM, invariants=[violation("fenced", 1)]),
]  # fmt: skip


def failures_of(summary, setup="process"):
    """Returns the failures as summary.json groups them, across campaigns."""
    return [failure for failure in summary.failures_by_cause if failure.setup == setup]


def test_failure_is_known_only_if_every_run_expects_it(summary):
    outcomes = {failure.cause: (failure.runs, failure.known, failure.outcome) for failure in failures_of(summary)}
    assert outcomes["fenced"] == (3, 1, "violated")
    assert outcomes["isr-shrinks"] == (5, 5, "known")


def test_failures_are_grouped_by_setup_and_cause_and_ordered_worst_first(summary):
    assert [(failure.cause_key, failure.runs) for failure in failures_of(summary)] == [
        ("fenced", 3),
        ("owner:/locks/1", 1),
        ("owner:/locks/2", 1),
        ("converges", 4),
        ("isr-shrinks", 5),
        ("observed: fault-# took # s", 2),
        ("healed: stuck", 1),
    ]
    assert [(failure.cause, failure.runs) for failure in failures_of(summary, "sim")] == [("fenced", 1)]


def test_failure_describes_its_first_run(summary):
    fenced = failures_of(summary)[0]
    assert (fenced.campaign, fenced.seed, fenced.began_us, fenced.seen) == ("fencing", 2, 3000, "fenced!")
    assert fenced.faults == ("flap:zookeeper", "bounce (node 1)")
    assert [(later.invariant, later.runs, later.began_us) for later in fenced.consequences] == [
        ("converges", 2, 1000),
        ("a-later-one", 1, 5000),
        ("an-untimed-one", 1, None),
        ("isr-shrinks", 1, 500),
    ]


def test_environment_failure_has_no_violations(summary):
    failure = failures_of(summary)[-2]
    assert (failure.cause, failure.seen, failure.consequences) == ("observed: fault-0 took 5 s", None, ())


# --- invariants, figures and limits ---


def checked(seed, verdict, checks, **more):
    invariant = {"name": "in-sync", "kind": "safety", "verdict": verdict, "checks": checks}
    return run("checks", seed, invariants=[invariant], **more)


INVARIANT_RUNS = [
    checked(1, "held", 10, parts={"injected": {"count": 1, "of": 2}}, overloaded=["0xa", "0xb"], notes=["a", "b"]),
    checked(2, "held", 0, parts={"injected": {"count": 3, "of": 3}}, overloaded=[], notes=[]),
    checked(3, "held", None),
    checked(4, "never exercised", 0),
    checked(5, "unknown", 2),
    checked(6, "violated", 3),
    checked(7, "violated", 4),
    checked(1, "unknown", 1, info=SIM),
]


def test_invariant_without_a_check_is_never_exercised(summary):
    process, sim = (row for row in summary.invariants if row.invariant == "in-sync")
    assert astuple(process)[:-1] == ("process", "in-sync", "safety", 7, 2, 2, 1, 2, 19)
    assert run_name(process.example) == "checks/process-2-3-6"
    assert run_name(sim.example) == "checks/sim-2-3-1"


def measured(campaign, seed, value, unit="ms", **more):
    description = {"name": "lag", "label": "Lag", "unit": unit, "lower_is_better": True}
    return run(campaign, seed, figures={"lag": value}, plugin_figures=[description], **more)


FIGURE_RUNS = [
    *(measured("lag", seed, value) for seed, value in enumerate([2, 100, 0, 5, None])),
    measured("lag", 5, 7, unit="s"),
    measured("lag-2", 1, -8),
    measured("lag", 1, 9, info=SIM),
]


def test_figures_have_their_median_by_setup_campaign_and_unit(summary):
    assert rows(summary.figures, figure="lag") == [
        ("process", "lag", "lag", "Lag", "ms", True, 4, 0, 3.5, 100),
        ("process", "lag", "lag", "Lag", "s", True, 1, 7, 7, 7),
        ("process", "lag-2", "lag", "Lag", "ms", True, 1, -8, -8, -8),
        ("sim", "lag", "lag", "Lag", "ms", True, 1, 9, 9, 9),
    ]


def limited(seed, verdict, value, overall="held", *, applied=(2, 3), campaign="limits", bound=50, known=""):
    """A run with a maximum and a minimum. `applied` is the number of faults that were applied, and planned."""
    info = {"backend": "limited", "thresholds": {"max_wait_ms": bound, "faults_applied": 2, "operations_ok": 1}}
    entry = {"name": "max_wait_ms", "verdict": verdict, "known": known}
    parts = {"injected": {"count": applied[0], "of": applied[1]}}
    return run(campaign, seed, overall, info=info, invariants=[entry], figures={"wait_ms": value}, parts=parts)


def demanding(seed, differed, part, invariant="one-owner(/leader)"):
    """A run with the minimums that no part of its verdict counts. `differed` has the count of each selector."""
    info = {"backend": "limited", "thresholds": {"choices_differed": 5, "invariants_exercised": 2}}
    selectors = [{"name": "mine", "reason": "offline", "calls": 9, "differed": count} for count in differed]
    entries = [{"name": invariant, "verdict": "held"}]
    return run("minimums", seed, info=info, plugin_calls=selectors, invariants=entries, parts={"invariants": part})


TOO_FEW = invariant_shortfall([], [["a"], ["b"]], Plan(invariants_exercised=2))
LIMIT_RUNS = [
    demanding(1, [2, 3], {"verdict": "held"}),
    demanding(2, [4], {"verdict": "unknown", "detail": TOO_FEW}),
    demanding(3, [None], {"verdict": "unknown", "detail": "another reason"}),
    demanding(4, [], {"verdict": "held"}, invariant="built-in"),
    limited(1, "held", 10),
    limited(2, "violated", 60, "violated", applied=(3, 3)),
    limited(3, "violated", 70, "violated", known="KAFKA-1"),
    limited(4, "violated", 900, "environment", applied=(1, 3)),
    limited(5, "never exercised", None, applied=(0, 0)),
    limited(6, "held", 80, bound=100),
    limited(7, "unknown", None, bound=100),
    limited(1, "violated", 55, "violated", campaign="limits-2", known="KAFKA-1"),
    limited(1, "never exercised", None, campaign="limits-3"),
]


def test_limits_are_counted_by_campaign_and_bound(summary):
    limits = [(*astuple(row)[1:], row.result) for row in summary.limits if row.limit == "max_wait_ms"]
    assert limits == [
        ("limits", "max_wait_ms", 50, 5, 1, 1, 1, 1, 1, 70, 130, False, "missed"),
        ("limits", "max_wait_ms", 100, 2, 1, 0, 0, 1, 0, 80, None, False, "unknown"),
        ("limits-2", "max_wait_ms", 50, 1, 0, 0, 1, 0, 0, 55, 55, False, "known"),
        ("limits-3", "max_wait_ms", 50, 1, 0, 0, 0, 0, 1, None, None, False, "not measured"),
    ]


def test_minimum_is_met_at_its_bound_and_its_worst_value_is_the_lowest(summary):
    assert rows(summary.limits, campaign="limits", is_minimum=True) == [
        ("limited", "limits", "faults_applied", 2, 7, 5, 1, 0, 0, 1, 1, 1, False)
    ]


def test_every_minimum_has_a_row(summary):
    assert rows(summary.limits, campaign="minimums") == [
        ("limited", "minimums", "choices_differed", 5, 4, 1, 1, 0, 1, 1, 4, 4, False),
        ("limited", "minimums", "invariants_exercised", 2, 4, 1, 1, 0, 1, 1, 0, 0, False),
    ]


# --- clients, services and plugins ---


def failover(outcome, elapsed_us, mode=None):
    return {"kind": "kill", "mode": mode, "outcome": outcome, "elapsed_us": elapsed_us}


def calls(count, *, reason="offline", options="", **more):
    return {"name": "sticky", "reason": reason, "options": options, "calls": count, **more}


CLIENT_RUNS = [
    run(
        "locks", 1,
        records={"acknowledged": 100, "lost": 5, "lost_by_cause": {"a": 2, "b": 3}, "client_unavailable_s": 1.5},
        figures={"writes_acknowledged": 10, "writes_lost": 1, "client_unavailable_s": 0.5, "stale_reads": 2},
        failovers=[failover("moved", 30), failover("unfinished", 1), failover("kept", 2), failover("moved", 9, "main")],
        respawns=[{"node": 1, "status": 3, "fault": "fault-0"}, {"node": 1, "status": 3}, {"node": 1, "status": -9}],
        plugin_calls=[calls(4, differed=1, situations={"clean": 3, "unclean": 1}), calls(0, reason="preferred")],
    ),
    run(
        "locks", 2,
        records={"acknowledged": 20, "lost": 4, "lost_by_cause": {"b": 4}, "client_unavailable_s": 2.5},
        figures={"writes_acknowledged": 20, "writes_lost": 2, "client_unavailable_s": 0.25, "stale_reads": 3},
        failovers=[failover("moved", 10)],
        respawns=[{"node": 1, "status": 3}, {"node": 2, "status": 3}],
        plugin_calls=[calls(6, differed=2, situations={"clean": 6}), calls(2, reason="preferred", differed=1)],
    ),
    run(
        "locks", 3,
        records={"acknowledged": 3},
        figures={"writes_acknowledged": 5},
        plugin_calls=[calls(0, differed=0, situations={})],
    ),
    run(
        "locks-2", 1,
        figures={"writes_acknowledged": 7},
        failovers=[failover("moved", 5)],
        respawns=[{"node": 1, "status": 3}],
        plugin_calls=[calls(20, options='{"weight":2}', differed=0, situations={"clean": 20})],
    ),
    run(
        "locks", 1, info=SIM,
        records={"acknowledged": 8, "lost": 0, "lost_by_cause": {}},
        figures={"writes_acknowledged": 1, "writes_lost": 0},
        failovers=[failover("moved", 4)],
        plugin_calls=[calls(0)],
    ),
]  # fmt: skip


def test_run_with_several_causes_of_loss_counts_once(summary):
    assert rows(summary.records) == [
        ("process", 3, 123, 9, {"b": 7, "a": 2}, 1, 2_500_000, 0, 0, {}),
        ("sim", 1, 8, 0, {}, 0, None, 0, 0, {}),
    ]
    assert list(summary.records[0].lost_by_cause) == ["b", "a"]


def test_unfinished_failover_counts_as_infinitely_long_and_a_kept_leader_as_none(summary):
    assert rows(summary.service.failovers) == [
        ("process", "locks", "kill", 3, 1, 1, 30, None, None, inf, None),
        ("process", "locks", "kill:main", 1, 0, 0, None, None, None, 9, None),
        ("process", "locks-2", "kill", 1, 0, 0, None, None, None, 5, None),
        ("sim", "locks", "kill", 1, 0, 0, None, None, None, 4, None),
    ]


def test_writes_are_summed_by_campaign(summary):
    assert rows(summary.service.writes) == [
        ("process", "locks", 3, 35, 3, 1, 500_000, None, 5, None, None),
        ("process", "locks-2", 1, 7, 0, 1, None, None, None, None, None),
        ("sim", "locks", 1, 1, 0, 0, None, None, None, None, None),
    ]


def test_respawns_are_counted_by_node_and_status(summary):
    assert rows(summary.service.respawns) == [
        ("process", "locks", 1, -9, 1, 1),
        ("process", "locks", 1, 3, 3, 2),
        ("process", "locks", 2, 3, 1, 1),
        ("process", "locks-2", 1, 3, 1, 1),
    ]


def test_plugin_calls_are_summed_by_reason_and_options(summary):
    assert rows(summary.plugin_calls, name="sticky") == [
        ("sim", "sticky", "offline", 0, 1, 1, "", None, None, None, 0),
        ("process", "sticky", "offline", 20, 1, 0, '{"weight":2}', 0, {"clean": 20}, None, 0),
        ("process", "sticky", "preferred", 2, 2, 1, "", 1, None, None, 0),
        ("process", "sticky", "offline", 10, 3, 1, "", 3, {"clean": 9, "unclean": 1}, None, 0),
    ]


# --- history and totals ---


def nightly(seed, day, hour, *took_s, overall="held"):
    recovery = [{"recovered": "no"} if took is None else {"recovery_us": took * 1_000_000} for took in took_s]
    invariants = [violation("flickers")] if overall == "violated" else []
    info = {"backend": "nightly"}
    return run("trend", seed, overall, info=info, day=day, hour=hour, recovery=recovery, invariants=invariants)


HISTORY_RUNS = [
    nightly(1, 1, 3, 4),
    nightly(2, 1, 3, 6, overall="violated"),
    nightly(1, 2, 3, 1),
    nightly(1, 2, 4, 2, overall="violated"),
    nightly(1, 2, 5, 9),
    nightly(1, 2, 6, 99, overall="environment"),
    nightly(2, 2, 3, 1, 4, None),
    nightly(3, 2, 3, 12),
]


def test_trend_has_the_quartiles_of_each_seeds_median(summary):
    (trend,) = summary.history.trends
    points = [(point.day, point.runs, point.violated, point.not_ended) for point in trend.points]
    assert points == [("2026-01-01", 2, 1, 0), ("2026-01-02", 5, 1, 1)]
    assert [astuple(point.recovery_s)[:4] for point in trend.points] == [(2, 4.5, 5, 5.5), (3, 3, 4, 8)]


def test_seed_is_flaky_only_within_one_setup_and_revision(summary):
    flaky = [(row.campaign, row.seed, row.violated, row.runs, row.cause) for row in summary.history.flaky]
    assert flaky == [("trend", 1, 1, 3, "flickers")]


def test_totals_count_each_run_once(summary):
    assert {setup.name: setup.outcomes for setup in summary.setups} == {
        "process": {"held": 22, "violated": 14, "environment": 3, "unfinished": 1},
        "sim": {"held": 4, "violated": 1},
        "limited": {"held": 9, "violated": 3, "environment": 1},
        "nightly": {"held": 5, "violated": 2, "environment": 1},
    }
    assert summary.verdicts == {"violated": 20, "unknown": 1, "environment": 5, "held": 40}
    assert summary.facts["backend"] == {"limited": 13, "nightly": 8, "process": 40, "sim": 5}
    assert summary.duration_us == 66 * 10_000_000
    assert summary.started == ("2026-01-01T03:01:00.000Z", "2026-01-02T06:01:00.000Z")
    assert astuple(summary.seeds) == (19, 0, 23, (0, 1, 2, 3, 4, 5))
    assert (summary.known, summary.overloaded, summary.noted_count, summary.remark_count) == (6, 1, 1, 4)
    assert [setup.coverage for setup in summary.setups if setup.name == "process"] == [("4 of 5 faults applied",)]


# --- the store ---


def test_store_keeps_the_finished_state_of_a_run_and_counts_a_copy_once(spark, tmp_path):
    store = Store.open(spark, Location.of(tmp_path / "store"))
    night = write_runs(tmp_path / "night.runs.jsonl.gz", [run("a", 1, "unknown", ended=False), run("a-1", 1)])
    store.add(read_rows(spark, find_sources(spark, [night])))
    write_runs(night, [run("a", 1, "violated"), run("a", 2)])
    copy = write_runs(tmp_path / "copy.runs.jsonl.gz", [run("a", 2)])

    merged = merge(store, find_sources(spark, [night, copy]))

    assert (merged.added, merged.stored) == (1, 3)
    stored = sorted(map(tuple, merged.all.select("campaign", "seed", "verdict").collect()))
    assert stored == [("a", 1, "violated"), ("a", 2, "held"), ("a-1", 1, "held")]
    assert sorted(map(tuple, merged.scope.select("campaign", "seed").collect())) == [("a", 1), ("a", 2), ("a", 2)]


@pytest.mark.exhaustive
def test_store_keeps_a_finished_run_when_an_unfinished_copy_arrives_later(spark, tmp_path):
    store = Store.open(spark, Location.of(tmp_path / "store"))
    night = write_runs(tmp_path / "night.runs.jsonl.gz", [run("a", 1, "violated")])
    store.add(read_rows(spark, find_sources(spark, [night])))
    write_runs(night, [run("a", 1, "unknown", ended=False)])

    merged = merge(store, find_sources(spark, [night]))

    assert [row.verdict for row in merged.all.select("verdict").collect()] == ["violated"]
