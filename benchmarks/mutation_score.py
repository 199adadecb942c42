"""Measures how many one-line mutations of the product the tests catch.

    python benchmarks/mutation_score.py [PATH ... --tests PATH ...] [--count 40 --seed 1 | --all | --survivors FILE]

Run it in the root of a checkout. It tests a temporary copy of the product, in which each mutation has a switch. A control
run without mutations records which passing tests reach each switch. Only those run against the mutation, until one fails.

The fates:
    caught       a test failed; alone, it passes without the mutation and fails again with it
    endless      likewise, but the test used several times its usual CPU time and was stopped
    unconfirmed  a test failed, but not in that way
    survived     all tests that reach the mutation passed
    over budget  the tests passed until --limit-s was used
    not reached  no test reaches the mutation
    at import    no test failed, but the code also runs during imports or collection, when all switches are off

Code behind a cache or a shared fixture counts as reached only by the first test, so its mutations can survive wrongly.
"""

from __future__ import annotations

import argparse
import ast
import json
import os
import random  # noqa: TID251 - draws the list, outside any simulation
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest
from mutation_operators import Mutation, instrumented_sources, mutations_in
from mutation_plugin import MutationLoop, Result
from mutation_sites import PACKAGE
from mutation_switches import Switches

SCOPE = {
    "chaos/kcontroller_chaos/analysis/**/*.py": "",
    "chaos/kcontroller_chaos/evaluation/**/*.py": "",
    "chaos/kcontroller_chaos/invariants/**/*.py": "",
    "chaos/kcontroller_chaos/znode_invariants/**/*.py": "",
    "chaos/kcontroller_chaos/comparison/result.py": ".exit_code",
    "chaos/kcontroller_chaos/conformance/checking.py": "exit_status",
    "chaos/kcontroller_chaos/runner/run.py": ".status",
    "chaos/kcontroller_chaos/search/*.py": ".exit_code",
    "pytest_kcontroller/cli/campaigns/batch.py": ".execute",
    "pytest_kcontroller/fixtures/campaigns/*.py": "",
    "pytest_kcontroller/fixtures/cluster/record_check.py": "",
    "reports/kcontroller_reports/output/status.py": "",
}
"""The code that decides a verdict, an exit status or the report's banner: files, and how their functions' names end."""
TESTS = (
    "tests/unit/evaluation",
    "tests/unit/chaos",
    "tests/unit/reports",
    "tests/unit/cli",
    "tests/unit/search",
    "tests/unit/conformance",
    "tests/unit/fixtures",
    "tests/integration/fixtures",
    "tests/integration/search",
    "tests/integration/chaos",
    "tests/integration/cli",
)
"""The folders that test that code."""
PACKAGE_PARENTS = ("plugins", "chaos", "reports")
PRODUCT = (PACKAGE, *PACKAGE_PARENTS)
DETECTED = ("caught", "endless")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", nargs="*", metavar="PATH", help="folders or files (default: the verdict code)")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--count", type=int, default=40, help="mutations to draw (default: %(default)s)")
    choice.add_argument("--all", action="store_true", help="every mutation, in the order of the paths")
    choice.add_argument("--survivors", type=Path, metavar="FILE", help="those that an earlier --output left undetected")
    parser.add_argument("--seed", type=int, default=1, help="of the draw (default: %(default)s)")
    parser.add_argument("--tests", nargs="+", metavar="PATH", help="test folders or files")
    parser.add_argument("-m", default="simulated", metavar="MARKERS", help="as in pytest (default: %(default)s)")
    parser.add_argument("-k", default="", metavar="NAMES", help="as in pytest")
    parser.add_argument("--limit-s", type=float, default=60, help="CPU seconds per mutation (default: %(default)s)")
    parser.add_argument("--output", type=Path, metavar="FILE", help="append JSON lines; skip mutations already there")
    args = parser.parse_args()
    if args.paths and not args.tests:
        parser.error("name the tests of these paths with --tests")
    if args.count < 1:
        parser.error("--count must be at least 1")
    if args.survivors and not args.survivors.is_file():
        parser.error(f"{args.survivors} is not a file: give --survivors the --output of an earlier run")
    return args


def main() -> None:
    args = parse_arguments()
    candidates = find_mutations(dict.fromkeys(args.paths, "") or SCOPE)
    mutations = choose(candidates, args)
    print(f"{len(mutations)} of {len(candidates)} possible mutations", file=sys.stderr)
    if not mutations:
        return
    fates: Counter[str] = Counter()

    def report(mutation: Mutation, result: Result) -> None:
        fates[result.fate] += 1
        print(f"{result.fate:11} {mutation}  [{result.tests_run} of {result.tests_reaching} tests]", flush=True)
        if args.output:
            with args.output.open("a") as output:
                print(json.dumps({"mutation": str(mutation), **vars(result), "key": mutation.key}), file=output)

    with tempfile.TemporaryDirectory() as scratch:
        copy = Path(scratch)
        switches = Switches.create(copy, len(mutations))
        install_copy(copy, mutations)
        options = ["-qq", "--tb=no", "--assert=plain", f"--basetemp={copy / 'tmp'}", f"-ocache_dir={copy / 'cache'}"]
        markers = f"not exhaustive and ({args.m})" if args.m else "not exhaustive"
        loop = MutationLoop(mutations, switches, args.limit_s, report)
        status = pytest.main([*options, "-m", markers, "-k", args.k, *(args.tests or TESTS)], [loop])
    for fate, count in fates.most_common():
        print(f"{count:4} {fate}", file=sys.stderr)
    sys.exit(status)


def find_mutations(scope: Mapping[str, str]) -> list[Mutation]:
    by_file: dict[Path, list[Mutation]] = {}
    for name, ending in scope.items():
        pattern = Path(os.path.relpath(name))
        if pattern.is_dir():
            pattern /= "**/*.py"
        paths = sorted(path for path in Path().glob(str(pattern)) if path.suffix == ".py")
        if not paths or pattern.parts[0] not in PRODUCT:
            sys.exit(
                f"{name} has no source of the product: in the checkout's root, name a path in {', '.join(PRODUCT)}"
            )
        for path in paths:
            in_file = mutations_in(path.as_posix(), ast.parse(path.read_bytes()))
            by_file[path] = [mutation for mutation in in_file if mutation.site.function.endswith(ending)]
    return [mutation for mutations in by_file.values() for mutation in mutations]


def choose(candidates: list[Mutation], args: argparse.Namespace) -> list[Mutation]:
    if args.survivors:
        survivors = {result["key"] for result in read_results(args.survivors) if result["fate"] not in DETECTED}
        chosen = [mutation for mutation in candidates if mutation.key in survivors]
    elif args.all:
        chosen = candidates
    else:
        chosen = random.Random(args.seed).sample(candidates, min(args.count, len(candidates)))
    if args.output and args.output.exists():
        done = {result["key"] for result in read_results(args.output)}
        return [mutation for mutation in chosen if mutation.key not in done]
    return chosen


def read_results(path: Path) -> list[dict[str, object]]:
    try:
        return [json.loads(line) for line in path.read_text().splitlines()]
    except ValueError as error:
        sys.exit(f"{path} is not the --output of an earlier run: {error}")


def install_copy(copy: Path, mutations: Sequence[Mutation]) -> None:
    """Makes imports find an instrumented copy of the product. Unlike an import hook, a copy also reaches subprocesses."""
    assert PACKAGE not in sys.modules
    for folder in PRODUCT:
        shutil.copytree(folder, copy / folder)
    for file, source in instrumented_sources(mutations, copy).items():
        (copy / file).write_text(source)
    import_path = [str(copy), *(str(copy / folder) for folder in PACKAGE_PARENTS), str(Path.cwd())]
    sys.path[:1] = import_path
    os.environ["PYTHONPATH"] = os.pathsep.join(import_path)
    os.environ["PYTHONSAFEPATH"] = "1"  # or `python -m` would import the checkout


if __name__ == "__main__":
    main()
