"""Measures how many random mutations of the verdict code the related tests catch.

    python benchmarks/verdict_mutations.py [NUMBER ...] [--count 40] [--seed 1] [--tests PATH ...] [--limit-s 60]
        [--jobs 1] [--state DIRECTORY] [--json]

Run it in the root of a checkout that does not change meanwhile. It mutates temporary copies of the product. They
inherit its cached bytecode, so in a new checkout, `pytest --collect-only` beforehand saves much time.

A run without mutations comes first, and records which passing tests reach each mutation. Only those run against it, the
nearest and cheapest files first, until one fails. Tests marked `sessions` run only if `--tests` names their file.

With `--state`, a second call continues the first, also with a higher limit or further `--tests`. A mutation that is given
by NUMBER starts again. After a change to the product or the tests, use a new directory.

The fates:
    caught       a test failed; unless it is a quick unit test, it then passed without the mutation and failed again with it
    unconfirmed  pytest failed, but not in that way
    timeout      the CPU time limit came first: tests were left, or the mutation made a loop endless
    survived     all tests that reach the mutation passed
    not reached  no test reaches the mutation
"""

from __future__ import annotations

import argparse
import ast
import json
import math
import os
import random  # noqa: TID251 - draws the list, outside any simulation
import shutil
import signal
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from mutation_operators import Mutation, mutations_in, rewritten_sources
from mutation_plugin import DIRECTORY_VARIABLE, LOG, REQUEST, file_of
from mutation_sites import PACKAGE, package_directory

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
    "tests/integration/fixtures/cluster/test_record_check.py",
    "tests/integration/fixtures/cluster/test_record_logs.py",
    "tests/integration/search",
    "tests/integration/chaos",
    "tests/integration/cli",
)
"""The folders and files that test that code."""
MARKERS = "not exhaustive and not jvm"
"""Outside the unit tests, `slow` ones are left out too."""
PACKAGE_PARENTS = ("plugins", "chaos", "reports")
PRODUCT = package_directory().parent
QUICK_S = 0.5
COLLECTION_S = 0.3
"""The assumed time to collect a test file."""

Durations = dict[str, float]
"""Seconds by test ID."""


@dataclass
class Session:
    """A finished run of pytest."""

    status: int
    cpu_s: float
    output: str
    passed: Durations = field(default_factory=dict)
    failed: list[str] = field(default_factory=list)
    reached: dict[str, list[int]] = field(default_factory=dict)
    """Mutation numbers by test ID or test file."""


@dataclass
class Result:
    number: int
    mutation: str
    fate: str = ""
    failed_test: str = ""
    cpu_s: float = 0.0
    passed_files: list[str] = field(default_factory=list)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description="measure how many mutations of the verdict code the related tests catch"
    )
    parser.add_argument("numbers", nargs="*", type=int, metavar="NUMBER", help="default: all")
    parser.add_argument("--count", type=int, default=40, help="mutations to draw (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="of the draw (default: %(default)s)")
    parser.add_argument("--tests", nargs="+", default=TESTS, metavar="PATH", help="test folders or files")
    parser.add_argument("--limit-s", type=int, default=60, help="CPU seconds per mutation (default: %(default)s)")
    parser.add_argument("--jobs", type=int, default=1, help="runs of pytest at a time (default: %(default)s)")
    parser.add_argument("--state", type=Path, metavar="DIRECTORY", help="keep the progress here, and continue from it")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if not all(1 <= number <= args.count for number in args.numbers):
        parser.error(f"each NUMBER must be between 1 and --count, which is {args.count}")
    return args


def main() -> None:
    args = parse_arguments()
    candidates = all_mutations()
    drawn = dict(enumerate(random.Random(args.seed).sample(candidates, args.count), start=1))
    numbers = args.numbers or list(drawn)
    probed = drawn if args.state else {number: drawn[number] for number in numbers}
    probed_sources = rewritten_sources(probed, mutate=False)

    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(args.jobs) as pool:
        state = args.state or Path(scratch)
        prepare_state(state, drawn)
        probes = list(pool.map(lambda path: probe(probed_sources, path, state), args.tests))

        def measure(number: int) -> Result:
            stored = state / f"result-{number}.json"
            result = Result(number, str(drawn[number]))
            if stored.exists() and not args.numbers:
                result = Result(**json.loads(stored.read_text()))
            if result.fate != "caught":
                result.fate = find_fate(drawn[number], reaching_tests(number, probes), args.limit_s, result)
                stored.write_text(json.dumps(asdict(result)))
            sys.stderr.write(f"{number} {result.fate}: {result.mutation}  {result.failed_test}\n")
            return result

        results = list(pool.map(measure, numbers))

    if args.json:
        print(json.dumps([asdict(result) for result in results], indent=2))
        return
    print(f"{len(results)} of {len(candidates)} possible mutations")
    for fate, count in Counter(result.fate for result in results).most_common():
        print(f"{count:4} {fate}")


def all_mutations() -> list[Mutation]:
    mutations: list[Mutation] = []
    for pattern, ending in SCOPE.items():
        paths = sorted(PRODUCT.glob(pattern))
        if not paths:
            sys.exit(f"no file matches {pattern} in {PRODUCT}: update SCOPE")
        for path in paths:
            in_file = mutations_in(path.relative_to(PRODUCT).as_posix(), ast.parse(path.read_bytes()))
            mutations += [mutation for mutation in in_file if mutation.site.function.endswith(ending)]
    return mutations


def prepare_state(state: Path, drawn: Mapping[int, Mutation]) -> None:
    listing = "".join(f"{number} {mutation}\n" for number, mutation in drawn.items())
    stored = state / "mutations.txt"
    if stored.exists() and stored.read_text() != listing:
        sys.exit(f"{state} belongs to another seed, count or source: give --state a new directory")
    state.mkdir(parents=True, exist_ok=True)
    stored.write_text(listing)


def probe(sources: Mapping[str, str], path: str, state: Path) -> Session:
    stored = state / f"probe-{path.replace('/', '-')}.json"
    if stored.exists():
        return Session(**json.loads(stored.read_text()))
    markers = MARKERS
    if not path.startswith("tests/unit/"):
        markers += " and not slow"
    if Path(path).is_dir():
        markers += " and not sessions"
    session = run_pytest(sources, ["-m", markers, path])
    if session.status not in (0, 1) or not session.passed:
        sys.exit(f"the related tests in {path} do not run:\n{session.output}")
    for test in session.failed:
        print(f"left out, because it fails without a mutation: {test}", file=sys.stderr)
    stored.write_text(json.dumps(asdict(session)))
    return session


def reaching_tests(number: int, probes: Sequence[Session]) -> dict[str, Durations]:
    by_file: dict[str, Durations] = defaultdict(dict)
    for session in probes:
        reaching = {name for name, numbers in session.reached.items() if number in numbers}
        for test, duration_s in session.passed.items():
            if test in reaching or file_of(test) in reaching:
                by_file[file_of(test)][test] = duration_s
    return by_file


def find_fate(mutation: Mutation, tests: Mapping[str, Durations], limit_s: int, result: Result) -> str:
    """Runs the test files that have not passed yet, and records the progress in `result`."""

    def cost_per_test(file: str) -> float:
        return (COLLECTION_S + sum(tests[file].values())) / len(tests[file])

    if not tests:
        return "not reached"
    sources = rewritten_sources({result.number: mutation}, mutate=True)
    while waiting := [file for file in tests if file not in result.passed_files]:
        if result.cpu_s >= limit_s:
            return "timeout"
        # Batches grow: an early failure saves collecting the other files, and a survivor starts pytest only a few times.
        files = sorted(waiting, key=cost_per_test)[: 5 + 2 * len(result.passed_files)]
        selected: Durations = {}
        for file in files:
            selected |= tests[file]
        session = run_pytest(sources, ["-x", *files], list(selected), math.ceil(limit_s - result.cpu_s))
        result.cpu_s += session.cpu_s
        if session.failed:
            test = result.failed_test = session.failed[0]
            is_quick = test.startswith("tests/unit/") and selected.get(test, math.inf) < QUICK_S
            return "caught" if is_quick or fails_only_with(sources, test, limit_s) else "unconfirmed"
        if session.status == -signal.SIGXCPU:
            started = list(dict.fromkeys(map(file_of, session.passed)))
            result.passed_files += started[:-1]
            return "timeout"
        if session.status != 0:
            print(session.output, file=sys.stderr)
            return "unconfirmed"
        result.passed_files += files
    return "survived"


def fails_only_with(sources: Mapping[str, str], test: str, limit_s: int) -> bool:
    """Rules out the machine's load and the selection of tests as the cause of a failure."""
    if run_pytest({}, [test]).status != 0:
        return False
    return bool(run_pytest(sources, [test], limit_s=limit_s).failed)


def run_pytest(
    sources: Mapping[str, str], arguments: Sequence[str], selected: Sequence[str] = (), limit_s: int | None = None
) -> Session:
    """Runs pytest on a copy of the product with these sources. Unlike an import hook, a copy also reaches subprocesses."""
    with tempfile.TemporaryDirectory() as scratch, tempfile.TemporaryFile("w+") as output:
        copy = Path(scratch)
        for folder in (PACKAGE, *PACKAGE_PARENTS):
            shutil.copytree(PRODUCT / folder, copy / folder)
        for file, source in sources.items():
            (copy / file).write_text(source)
        shutil.copy(Path(__file__).with_name("mutation_plugin.py"), copy)
        (copy / REQUEST).write_text(json.dumps({"selected": selected, "limit_s": limit_s}))
        (copy / LOG).touch()

        import_path = [copy, *(copy / folder for folder in PACKAGE_PARENTS), Path.cwd()]
        environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, import_path)), DIRECTORY_VARIABLE: scratch}
        command = [sys.executable, "-P", "-m", "pytest", "-p", "mutation_plugin", "-q", "--tb=line", "-m", MARKERS]
        command += [f"--basetemp={copy / 'tmp'}", "-o", f"cache_dir={copy / 'cache'}", *arguments]
        with subprocess.Popen(command, env=environment, stdout=output, stderr=output, process_group=0) as process:
            _, status, usage = os.wait4(process.pid, 0)
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)  # the time limit leaves a test's subprocesses behind

        output.seek(0)
        session = Session(os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime, output.read())
        read_log(copy / LOG, session)
        return session


def read_log(log: Path, session: Session) -> None:
    for line in log.read_text().splitlines():
        kind, test, value = json.loads(line)
        if kind == "reached":
            session.reached.setdefault(test, []).append(value)
        elif kind == "failed":
            session.failed.append(test)
            session.passed.pop(test, None)
        elif kind == "passed" and test not in session.failed:
            session.passed[test] = session.passed.get(test, 0) + value


if __name__ == "__main__":
    main()
