"""Runs random campaigns on the reference service, and compares each verdict with what the service really did.

    python -m tests.tools.service_truth 1..120 [--out DIRECTORY] [--jobs N]

A verdict is wrong if harm or a missed deadline held, or if a design without a bug violated an invariant that it promises
or a deadline that it met. The truth comes from a file that the harness does not read. Each seed's files stay in
DIRECTORY/SEED. The exit status is 1 if a verdict was wrong.
"""

from __future__ import annotations

import argparse
import json
import shutil
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from kcontroller_chaos.campaign.seeds import parse_seeds
from kcontroller_chaos.checking import plain_name
from tests.tools.programs import run_kcontroller
from tests.tools.reference_runs import WORK, Scenario, write_scenario
from tests.tools.reference_work import NO_WORK, OVERLAP, Delay, find_harm, measure_delays, read_work

VERDICTS = {0: "held", 1: "violated", 4: "unknown", 6: "environment"}


@dataclass(frozen=True)
class Result:
    """`violated` has the names of invariants without their arguments, and `output` is that of `campaign run`."""

    scenario: Scenario
    harm: list[str]
    delays: dict[str, Delay]
    verdict: str
    violated: list[str]
    output: str

    @property
    def decided(self) -> bool:
        return self.verdict in ("held", "violated")

    @property
    def wrong(self) -> bool:
        if not self.decided:
            return self.verdict not in VERDICTS.values()
        if self.verdict == "held" and self.visible_harm:
            return True
        if self.scenario.bug:
            return False
        required = set()
        allowed = set()
        if self.scenario.may_claim_twice(overlapped=OVERLAP in self.harm):
            allowed.add("one-claimed-leader")
            if OVERLAP in self.visible_harm:
                required.add("one-claimed-leader")
        for kind, limit_s in self.scenario.limits.items():
            name = kind.replace("_", "-")
            if self.delays[kind].least_s > limit_s:
                required.add(name)
            if self.delays[kind].most_s > limit_s:
                allowed.add(name)
        return not required <= set(self.violated) <= allowed

    @property
    def visible_harm(self) -> list[str]:
        """Without claims, nothing shows the harness that a former leader still works."""
        return [harm for harm in self.harm if harm == NO_WORK or self.scenario.design["claims"] == "yes"]

    def describe_deadline(self, kind: str) -> str:
        delay = self.delays[kind]
        return f"{kind} {self.scenario.limits[kind]} s took {delay.least_s:.1f} to {delay.most_s:.1f} s"

    def __str__(self) -> str:
        scenario = self.scenario
        fields = (
            " ".join(f"{name}={value}" for name, value in scenario.design.items()),
            f"zookeeper={scenario.cluster['zookeeper']} bug={scenario.bug or 'none'}",
            " ".join(scenario.fault_names),
            ", ".join(self.harm) or "no harm",
            *map(self.describe_deadline, scenario.limits),
            " ".join((self.verdict, *self.violated)),
        )
        summary = " | ".join(fields)
        if self.decided and not self.wrong:
            return f"seed {scenario.seed}: right | {summary}"
        rating = "WRONG" if self.wrong else "undecided"
        return "\n    ".join((f"seed {scenario.seed}: {rating} | {summary}", *self.output.splitlines()))


def run_seed(seed: int, directory: Path) -> Result:
    shutil.rmtree(directory, ignore_errors=True)
    scenario, file = write_scenario(seed, directory)
    (directory / WORK).touch()
    done = run_kcontroller("campaign", "run", file, "--backend", "process", "--out", directory)
    violated = [
        plain_name(entry["name"]).partition("(")[0]
        for verdicts in directory.glob("*/*/verdicts.json")
        for entry in json.loads(verdicts.read_text())["invariants"]
        if entry["verdict"] == "violated"
    ]
    work = read_work(directory / WORK)
    verdict = VERDICTS.get(done.returncode, f"status {done.returncode}")
    return Result(scenario, find_harm(work), measure_delays(work), verdict, violated, done.stdout + done.stderr)


def main() -> int:
    parser = argparse.ArgumentParser(description="compare verdicts on the reference service with the truth")
    parser.add_argument("seeds", type=parse_seeds, metavar="A..B")
    parser.add_argument("--out", type=Path, default=Path("runs/service-truth"), help="default: %(default)s")
    parser.add_argument("--jobs", type=int, default=1, help="runs at a time; default: %(default)s")
    args = parser.parse_args()
    results = []
    with ThreadPoolExecutor(args.jobs) as pool:
        for future in as_completed([pool.submit(run_seed, seed, args.out / str(seed)) for seed in args.seeds]):
            results.append(future.result())
            print(results[-1], flush=True)
    verdicts = Counter(result.verdict for result in results)
    counts = ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common())
    wrong = sorted(result.scenario.seed for result in results if result.wrong)
    harmful = sum(bool(result.harm) for result in results)
    print(f"{len(results)} runs: {counts}; {harmful} with harm; {len(wrong)} wrong", *wrong)
    return int(bool(wrong))


if __name__ == "__main__":
    sys.exit(main())
