"""Measures what pytest's assertion rewriting adds to the first `sim` test of a fresh installation.

    python benchmarks/first_test.py [--rounds 5] [--json]

The packages are laid out and compiled as pip installs a wheel. pytest then runs one test on `sim`, in turn with
`--assert=plain` and without it, and with no other plugin. In the case `cold`, each run starts without pytest's cached
bytecode and writes it. In the case `unwritten`, PYTHONDONTWRITEBYTECODE is set. The median of the rounds' ratios of CPU
seconds should be at most 1.3.
"""

from __future__ import annotations

import argparse
import compileall
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from importlib.metadata import entry_points, version
from pathlib import Path

from revisions import ROOT
from unused_plugin import children_cpu_s

PACKAGES = (
    "pytest_kcontroller",
    "chaos/kcontroller_chaos",
    "plugins/kcontroller_plugins",
    "reports/kcontroller_reports",
)
CASES = {"cold": "", "unwritten": "1"}
"""The value of PYTHONDONTWRITEBYTECODE in each case."""
TEST = """
def test_topic(kcluster):
    kcluster.create_topic("orders")
    kcluster.check()
"""


def install(site: Path) -> None:
    for package in PACKAGES:
        shutil.copytree(ROOT / package, site / Path(package).name, ignore=shutil.ignore_patterns("__pycache__"))
    compileall.compile_dir(site, quiet=1)

    record = [f"{file.relative_to(site)},,\n" for file in site.rglob("*") if file.is_file()]
    metadata = site / "pytest_kcontroller-0.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Name: pytest-kcontroller\nVersion: 0\n")
    (metadata / "entry_points.txt").write_text("[pytest11]\nkcontroller = pytest_kcontroller.pytest_plugin\n")
    (metadata / "RECORD").write_text("".join(record))


def time_pytest(site: Path, project: Path, case: str, mode: str) -> float:
    for cached in list(site.rglob("*-pytest-*.pyc")):
        cached.unlink()
    environment = {**os.environ, "PYTHONPATH": str(site), "PYTHONDONTWRITEBYTECODE": CASES[case]}
    others = [f"-pno:{each.name}" for each in entry_points(group="pytest11") if each.name != "kcontroller"]
    command = [sys.executable, "-m", "pytest", *others, "--kc-backend=sim", f"--assert={mode}"]
    started_s = children_cpu_s()
    subprocess.run(command, cwd=project, env=environment, capture_output=True, check=True)
    return children_cpu_s() - started_s


def measure(site: Path, project: Path, case: str, rounds: int) -> dict[str, float]:
    plain_s, default_s = [], []
    for _ in range(rounds):
        plain_s.append(time_pytest(site, project, case, "plain"))
        default_s.append(time_pytest(site, project, case, "rewrite"))
    return {
        f"{case}_plain_cpu_s": statistics.median(plain_s),
        f"{case}_default_cpu_s": statistics.median(default_s),
        f"{case}_ratio": statistics.median(default / plain for plain, default in zip(plain_s, default_s, strict=True)),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description="measure what assertion rewriting adds to the first test on sim")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()

    figures: dict[str, float] = {}
    with tempfile.TemporaryDirectory() as directory:
        site = Path(directory, "site")
        install(site)
        project = Path(directory, "project")
        project.mkdir()
        (project / "pytest.ini").write_text("[pytest]\n")
        (project / "test_first.py").write_text(TEST)
        for case in CASES:
            figures |= measure(site, project, case, args.rounds)
    figures["load"] = os.getloadavg()[0]

    if args.json:
        print(json.dumps({"pytest": version("pytest"), **figures}))
        return
    print(f"pytest {version('pytest')}")
    for name, value in figures.items():
        print(f"{name:<26}{value:.3f}")


if __name__ == "__main__":
    main()
