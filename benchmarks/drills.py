"""Measures `kcontroller drill` with its default list, on the corrected service of the manual.

    python benchmarks/drills.py [--jobs N]

Run it twice on a new machine, because the first clusters of a release fill the cache.
"""

from __future__ import annotations

import argparse
import os
import shutil
import sys
import tempfile
from pathlib import Path

from compare import KCONTROLLER
from process_tree import time_tree
from revisions import ROOT, environment_of

SERVICE = ROOT / "docs" / "examples" / "drills" / "billing.py"
OPTIONS = ("--input", "orders", "--output", "invoices", "--env", "KAFKA={bootstrap}")


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--jobs", metavar="N")
    args = parser.parse_args()

    environment = environment_of(ROOT)
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    jobs = ("--jobs", args.jobs) if args.jobs else ()
    command = [sys.executable, "-P", "-c", KCONTROLLER, "drill", *OPTIONS, *jobs, "--", sys.executable, SERVICE.name]
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(SERVICE, folder)
        timed = time_tree(command, Path(folder), environment)
    print(timed.output, end="")
    print(f"elapsed {timed.elapsed_s:.0f} s, CPU {timed.cpu_s:.0f} s; load {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
