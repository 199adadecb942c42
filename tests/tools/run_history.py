"""Makes a month of nightly runs from a few real ones, to try the report over time.

    python tests/tools/run_history.py RUNS OUT

RUNS needs runs that held and at least one that was violated. Each night has its own commit. The first campaign gets
slower on night 15, fails from night 21, and has a flaky seed on the last night.
"""

import hashlib
import json
import random  # noqa: TID251
import shutil
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

NIGHTS, SEEDS, SLOWER_FROM, FAILS_FROM = 24, 12, 15, 21


def write_history(real: Path, out: Path) -> None:
    """Writes the runs to `out/NIGHT/CAMPAIGN/RUN`."""
    held: dict[str, list[Path]] = {}
    violated = []
    for file in sorted(real.rglob("run.json")):
        run = json.loads(file.read_text())
        if run["verdict"] == "held":
            held.setdefault(run["campaign"]["name"], []).append(file.parent)
        elif run["verdict"] == "violated":
            violated.append(file.parent)
    noise = random.Random(0)
    for night in range(1, NIGHTS + 1):
        for number, (_, models) in enumerate(sorted(held.items(), reverse=True)):
            for seed in range(1, SEEDS + 1):
                model, eventful = models[seed % len(models)], number == 0
                factor = noise.gauss(1.6 if eventful and night >= SLOWER_FROM else 1, 0.06)
                fails = eventful and night >= FAILS_FROM and seed == 3
                _copy(violated[0] if fails else model, model, out, night, seed, factor)
                if eventful and night == NIGHTS and seed == 7:
                    _copy(model, model, out, night, seed, factor, attempt=1)
                    _copy(violated[0], model, out, night, seed, factor, attempt=2)


def _copy(source: Path, model: Path, out: Path, night: int, seed: int, factor: float, attempt: int = 0) -> None:
    """Copies the run `source` with the settings of `model`, and multiplies its times by `factor`."""
    run, verdicts = json.loads((model / "run.json").read_text()), json.loads((source / "verdicts.json").read_text())
    started = datetime(2026, 3, night, 2 + attempt, seed, tzinfo=UTC)
    run |= {
        "run": f"{started:%Y%m%dT%H%M%S}-seed-{seed}",
        "seed": seed,
        "commit": hashlib.sha256(f"night {night}".encode()).hexdigest()[:40],
        "started": f"{started:%Y-%m-%dT%H:%M:%S}.000Z",
        "ended": f"{started + timedelta(seconds=9):%Y-%m-%dT%H:%M:%S}.000Z",
        "verdict": verdicts["overall"],
    }
    verdicts["figures"]["leaderless_partition_s"] *= factor
    for recovery in verdicts["recovery"]:
        if recovery["recovery_us"] is not None:
            recovery["recovery_us"] = round(recovery["recovery_us"] * factor)
    target = out / f"night-{night:02}" / run["campaign"]["name"] / run["run"]
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("logs", "zookeeper"))
    (target / "run.json").write_text(json.dumps(run))
    (target / "verdicts.json").write_text(json.dumps(verdicts))


if __name__ == "__main__":
    write_history(Path(sys.argv[1]), Path(sys.argv[2]))
