"""With default settings, no application with a publicly reported bug holds, and each correct twin does.

tests/data/applications/README.md describes the pairs.
"""

import json
import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.exhaustive

APPLICATIONS = Path(__file__).parents[2] / "data" / "applications"
EXIT_STATUS = {"held": 0, "violated": 1, "unknown": 4}
ON_KAFKA_4 = ("abort-without-rewind", "commit-on-close", "failed-commit", "overtaking-commit", "full-queue")


class Pair(NamedTuple):
    """`verdict` is the bug's result, both for the run and for `invariant`."""

    name: str
    backend: str
    verdict: str
    invariant: str
    release: str = "3.9.1"


PAIRS = [
    Pair("abort-without-rewind", "kafka", "violated", "expected-messages-arrive"),
    Pair("broken-sequence", "process", "violated", "producers-recover"),
    Pair("commit-on-close", "kafka", "violated", "consumers-process-records"),
    Pair("dead-task", "process", "violated", "healthy-after-healing"),
    Pair("duplicating-retry", "process", "violated", "expected-messages-arrive"),
    Pair("failed-commit", "kafka", "violated", "applications-stay-up"),
    Pair("full-queue", "process", "violated", "applications-stay-up"),
    Pair("overtaking-commit", "kafka", "violated", "consumers-process-records"),
    Pair("quiet-exit", "process", "unknown", "producers-recover"),  # a finished batch job exits in the same way
    Pair("unchecked-flush", "process", "violated", "acknowledged-records-survive"),
]
PAIRS += [pair._replace(backend="kafka", release="4.4.0") for pair in PAIRS if pair.name in ON_KAFKA_4]


def build_case(pair: Pair):
    marks = [pytest.mark.jvm] if pair.backend == "kafka" else []
    return pytest.param(pair, id=f"{pair.name}-{pair.release}" if pair.backend == "kafka" else pair.name, marks=marks)


def copy_application(name: str, variant: str, directory: Path) -> None:
    shutil.copytree(APPLICATIONS / name, directory, dirs_exist_ok=True)
    campaign = directory / "campaign.toml"
    campaign.write_text(campaign.read_text().replace("app.py buggy", f"app.py {variant}"))


@pytest.mark.parametrize("variant", ["buggy", "correct"])
@pytest.mark.parametrize("pair", [build_case(pair) for pair in PAIRS])
def test_only_the_correct_twin_holds(pair, variant, tmp_path, request):
    if pair.backend == "kafka":
        request.getfixturevalue("kafka_release")(pair.release)  # skips the test if the release is unavailable
    copy_application(pair.name, variant, tmp_path)
    expected = pair.verdict if variant == "buggy" else "held"

    arguments = ["campaign", "run", "campaign.toml", "--backend", pair.backend]
    if pair.backend == "kafka":
        arguments += ["--kafka-release", pair.release]
    done = run_kcontroller(*arguments, cwd=tmp_path, timeout=scaled(280))

    output = done.stdout + done.stderr
    assert done.returncode == EXIT_STATUS[expected], output
    (verdicts_file,) = tmp_path.glob(f"runs/{pair.name}/*/verdicts.json")
    invariants = json.loads(verdicts_file.read_text())["invariants"]
    verdicts = {invariant["name"]: invariant["verdict"] for invariant in invariants}
    assert verdicts[pair.invariant] == expected, output
    violated = {name for name, verdict in verdicts.items() if verdict == "violated"}
    assert violated <= {pair.invariant}, output
