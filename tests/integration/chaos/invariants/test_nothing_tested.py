"""A run that tested nothing does not pass, and an expected failure hides no other failure."""

from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.simulated

ZOMBIE = (Path(__file__).parents[4] / "chaos/campaigns/zombie.toml").read_text()


def kcontroller(*arguments: object, folder: Path) -> tuple[int, str]:
    done = run_kcontroller(*arguments, cwd=folder, timeout=scaled(120))
    return done.returncode, done.stdout + done.stderr


def run(folder: Path, *options: str) -> tuple[int, str]:
    return kcontroller("campaign", "run", "c.toml", "--backend", "sim", *options, folder=folder)


def head(duration_s: float) -> str:
    topic = '[[topics]]\nname = "orders"\nreplication_factor = 3\n'
    return f'[campaign]\nname = "c"\nduration_s = {duration_s}\n{topic}[cluster]\nsession_timeout_ms = 1000\n'


SKIPPED = head(4) + (
    '[[faults]]\nkind = "kill"\ntarget = "node:1"\nwhen = "epoch.changed"\nif_possible = true\n'
    '[[faults]]\nkind = "pause"\ntarget = "leader-of:nosuch-0"\nat_s = 1\nif_possible = true\n'
    '[vary.topic]\nwithout = { weight = 1000 }\nwith = { topics = [{ name = "nosuch" }] }\n'
)
MISSED = head(12) + '[generator]\nfaults = ["hold_request", "drop_reply", "stall"]\n'
NO_TIME = head(6) + '[generator]\nfaults = ["kill"]\nevery_s = [1, 5]\n'
CREATE = '[[workload]]\nkind = "admin"\naction = "create_topic"\n'
REJECTED = (
    head(6)
    + '[[faults]]\nkind = "kill"\ntarget = "node:1"\nat_s = 0.3\nduration_s = 5\n'
    + f'{CREATE}at_s = 3\ntopic = "late"\nreplication_factor = 3\n{CREATE}at_s = 3.5\ntopic = "orders"\n'
)
NOTHING = head(1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "messages"),
    [
        (
            SKIPPED,
            [
                ", 0 of 2 faults applied",
                "0 of 2 faults were applied: 2 skipped: ",
                "no node matched the target 'leader-of:nosuch-0'",
            ],
        ),
        (MISSED, [" s, 0 of ", " x no evidence within "]),
        (NO_TIME, ["the generator had no time for a fault: its first action comes 1 to 5 s after the start"]),
        (
            REJECTED,
            ["0 of 2 operations succeeded; 2 rejected: ", "the topic 'orders' already exists"],
        ),
        (NOTHING, ["the campaign has no faults and no operations"]),
    ],
    ids=["skipped", "missed", "no time", "rejected", "nothing"],
)
def test_run_that_tested_nothing_is_unknown_with_a_reason(tmp_path: Path, text: str, messages: list[str]) -> None:
    (tmp_path / "c.toml").write_text(text)
    status, output = run(tmp_path)
    assert status == 4, output
    assert all(words in output for words in messages), output


@pytest.mark.slow
def test_rejected_operations_are_reported_in_a_passing_run(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(REJECTED + f'{CREATE}at_s = 4\ntopic = "small"\n')
    status, output = run(tmp_path)
    assert status == 0, output
    assert "held" in output and "1 of 3 operations succeeded" in output
    assert "operations: 2 rejected: " in output
    (history,) = tmp_path.glob("runs/c/*/history/engine.jsonl")
    assert history.read_text().count('"kind":"admin.fail"') == 2


@pytest.mark.slow
def test_zero_thresholds_allow_an_empty_campaign(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(NOTHING + "[thresholds]\nfaults_applied = 0\noperations_ok = 0\n")
    status, output = run(tmp_path)
    assert status == 0, output


def test_plan_warns_about_faults_that_cannot_run(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(NO_TIME)
    status, output = kcontroller("campaign", "plan", "c.toml", folder=tmp_path)
    assert (status, "note: the generator had no time for a fault" in output) == (0, True), output
    (tmp_path / "c.toml").write_text(SKIPPED)
    status, output = kcontroller("campaign", "plan", "c.toml", folder=tmp_path)
    assert (status, "note: fault-1 (pause) is skipped: the file creates no topic 'nosuch'" in output) == (0, True)


@pytest.mark.slow
def test_hunt_counts_empty_runs_separately_and_continues(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(NO_TIME)
    status, output = kcontroller("hunt", "c.toml", "--max-runs", 3, folder=tmp_path)
    assert status == 4, output
    assert "nothing tested in 3 of 3 runs: " in output and "the generator had no time for a fault" in output
    assert not (tmp_path / "runs").exists()
    assert "kcontroller hunt c.toml --from-seed " in output.splitlines()[-1]


def expected(*names: str) -> str:
    return "".join(f'\n[[expected]]\ninvariant = "{name}"\nreason = "ISSUE-1"\nuntil = 2099-01-01\n' for name in names)


NEVER = '\n[[faults]]\nid = "never"\nkind = "hold"\npoint = "controller.before-topic-write"\nat_s = 3\nduration_s = 1\n'
FIRST, *CONSEQUENCES = ("no-stale-epoch-write", "metadata-agrees-after-healing", "replicas-hosted-after-healing")


def zombie(folder: Path, more: str, *options: str) -> tuple[int, list[str]]:
    untimed = ZOMBIE.replace("[cluster]\n", "[cluster]\ntimed_invariants = false\n")  # fewer CONSEQUENCES
    (folder / "c.toml").write_text(untimed + more)
    status, output = run(folder, "--seeds", "1", *options)
    return status, output.splitlines()


@pytest.mark.slow
def test_an_expected_failure_hides_no_environment_failure(tmp_path: Path) -> None:
    status, lines = zombie(tmp_path, NEVER + expected(FIRST, *CONSEQUENCES), "--mutant", "KAFKA-6082")
    assert status == 6, lines
    assert "violated, as expected, and environment" in lines[0]
    assert lines[1].startswith("    not observed: never (hold)"), "the unexpected failure comes first"


@pytest.mark.slow
def test_an_expected_failure_hides_no_other_violation(tmp_path: Path) -> None:
    status, lines = zombie(tmp_path, expected(FIRST), "--mutant", "KAFKA-6082")
    assert status == 1, lines
    names = [line.strip().partition(":")[0] for line in lines if "; expected: " in line]
    assert names == [*CONSEQUENCES, f"{FIRST} (known"], "the new ones first, and the known one is marked"


@pytest.mark.slow
def test_expected_failure_passes_and_its_absence_is_reported(tmp_path: Path) -> None:
    status, lines = zombie(tmp_path, expected(FIRST, *CONSEQUENCES), "--mutant", "KAFKA-6082")
    assert (status, "violated, as expected in " in lines[0]) == (0, True), lines
    status, lines = zombie(tmp_path, expected(FIRST))
    assert status == 0, lines
    assert lines[1] == f"    expected failure did not occur: {FIRST}: ISSUE-1, until 2099-01-01"
