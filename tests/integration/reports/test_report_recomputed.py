"""Recomputes figures of a report in plain Python, from the files of real runs and without the report's code."""

import json
import math
from collections import Counter, defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from pyspark.sql import SparkSession

from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.report import write_report
from pytest_kcontroller.cli import main

pytestmark = pytest.mark.exhaustive

MUTANT = "KAFKA-6082"


@dataclass(frozen=True)
class Reported:
    runs: list[tuple[bool, dict[str, Any]]]  # whether the run had the mutant, and its verdicts.json
    summary: dict[str, Any]
    tables: Path

    def rows(self, key: str, name: str) -> dict[tuple[bool, str], dict[str, Any]]:
        return {(MUTANT in row["setup"], row[name]): row for row in self.summary[key]}


@pytest.fixture(scope="module")
def reported(spark: SparkSession, tmp_path_factory: pytest.TempPathFactory) -> Reported:
    root = tmp_path_factory.mktemp("recomputed")
    common = ["--backend", "sim", "--out", str(root / "runs")]
    assert main(["campaign", "run", "builtin:explore", "--seeds", "1..3", *common]) == 0
    assert main(["campaign", "run", "builtin:zombie", "--seeds", "1..2", "--mutant", MUTANT, *common]) == 1
    write_report(spark, find_sources(spark, [root / "runs"]), root / "out")
    runs = [
        (json.loads(file.read_text())["mutant"] == MUTANT, json.loads(file.with_name("verdicts.json").read_text()))
        for file in root.glob("runs/*/*/run.json")
    ]
    assert len(runs) == 5
    return Reported(runs, json.loads((root / "out" / "summary.json").read_text()), root / "out" / "tables")


def fault_name(entry: dict[str, Any]) -> str:
    return f"{entry['kind']}:{entry['mode']}" if entry["mode"] else entry["kind"]


def median(values: list[float]) -> float:
    return sorted(values)[math.ceil(len(values) / 2) - 1]


def test_runs_per_verdict(reported: Reported) -> None:
    expected = Counter(run["overall"] for _, run in reported.runs)
    assert {name: count for name, count in reported.summary["runs"].items() if count} == {"total": 5, **expected}


def test_recovery_median_and_maximum(reported: Reported) -> None:
    times = defaultdict[tuple[bool, str], list[float]](list)
    for mutant, run in reported.runs:
        for one in run["recovery"]:
            if one["recovered"] != "nothing to recover":
                times[mutant, fault_name(one)].append(one["recovery_us"] if one["recovered"] == "yes" else math.inf)

    def shown(value: float) -> float | None:
        return None if value == math.inf else value

    rows = reported.rows("recovery", "fault")
    assert any(row["p50_us"] for row in rows.values())
    assert {key: (row["n"], row["p50_us"], row["max_us"]) for key, row in rows.items() if row["n"]} == {
        key: (len(values), shown(median(values)) if len(values) >= 3 else None, shown(max(values)))
        for key, values in times.items()
    }


def test_faults_applied_and_time_to_observe(reported: Reported) -> None:
    faults = defaultdict[tuple[bool, str], list[dict[str, Any]]](list)
    for mutant, run in reported.runs:
        for one in run["faults"]:
            faults[mutant, fault_name(one)].append(one)
    expected = {}
    for key, same in faults.items():
        applied = [one for one in same if one["applied_us"] is not None]
        delays = [one["observed_us"] - one["applied_us"] for one in applied if one["observed_us"] is not None]
        expected[key] = (len(same), len(applied), median(delays) if delays else None)

    rows = reported.rows("faults", "fault")
    assert len(rows) > 5
    assert {key: (row["asked"], row["applied"], row["observe_p50_us"]) for key, row in rows.items()} == expected


def test_invariant_checks_and_violations(reported: Reported) -> None:
    checks, violated = Counter[tuple[bool, str]](), Counter[tuple[bool, str]]()
    for mutant, run in reported.runs:
        for one in run["invariants"]:
            checks[mutant, one["name"]] += one["checks"]
            violated[mutant, one["name"]] += one["verdict"] == "violated"

    assert violated.total() >= 2
    assert {key: (row["checks"], row["violated"]) for key, row in reported.rows("invariants", "invariant").items()} == {
        key: (checks[key], violated[key]) for key in checks
    }


def test_runs_per_cause(reported: Reported) -> None:
    causes = Counter[str]()
    for _, run in reported.runs:
        safety = [one for one in run["invariants"] if (one["verdict"], one["kind"]) == ("violated", "safety")]
        if safety:
            causes[min(safety, key=lambda one: (one["began_us"], one["name"]))["name"]] += 1

    assert causes and {one["cause"]: one["runs"] for one in reported.summary["failures"]} == causes


def test_time_without_a_leader(spark: SparkSession, reported: Reported) -> None:
    expected = sorted(run["figures"]["leaderless_partition_s"] for _, run in reported.runs)
    rows = spark.read.parquet(str(reported.tables / "runs.parquet")).collect()
    assert expected[-1] > 0 and sorted(row["leaderless_partition_s"] for row in rows) == expected
