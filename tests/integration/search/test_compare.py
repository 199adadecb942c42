"""`compare` and `kcontroller compare` on simulated clusters, and their results in the report."""

import json
import os
import shlex
import subprocess
import sys
from collections.abc import Generator, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.comparison import storage, wording
from kcontroller_chaos.search import Comparison, ExcludedRun, InProcessExecutor, RunSpec, RunSummary, compare
from kcontroller_chaos.search.compared_variants import variant_spec
from kcontroller_chaos.search.spec import schedule_of
from pytest_kcontroller.errors import UsageError
from tests.tools import schemas
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
CAMPAIGN = """
[campaign]
name = "two-deaths"
duration_s = 6

[cluster]
nodes = 3
session_timeout_ms = 500

[[topics]]
name = "orders"
replicas = [[1, 0, 2], [1, 0, 2], [0, 1, 2]]

[[faults]]
kind = "kill"
target = "node:1"
at_s = 0.5
duration_s = 2

[[faults]]
kind = "pause"
target = "leader-of:orders-0"
at_s = 4
duration_s = 0.1
"""
SPEC = RunSpec(campaign=CAMPAIGN, backend="sim")
BUILT_IN, LEAST_LOADED = {"selectors.offline": "offline"}, {"selectors.offline": "least-loaded"}


class Remote:
    """Passes specs and summaries as JSON, and returns the results in reverse order."""

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        for run in InProcessExecutor().run(RunSpec.from_json(spec.to_json()) for spec in reversed(list(specs))):
            assert run.directory is None
            yield RunSummary.from_json(run.to_json())


@pytest.fixture(scope="module")
def balanced() -> Comparison:
    return compare(SPEC, BUILT_IN, LEAST_LOADED, range(9), executor=Remote())


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "c.toml").write_text(CAMPAIGN)
    return tmp_path


def test_least_loaded_improves_leader_imbalance(balanced: Comparison) -> None:
    better = {figure.name: figure.better for figure in balanced.figures}
    assert (better["leader_imbalance"], better["replica_imbalance"]) == ("B", None)
    assert "rack_leader_imbalance" not in better
    assert (balanced.pairs, balanced.diverged, balanced.exit_code) == (9, tuple(range(9)), 0)


def test_a_failover_is_no_outage(balanced: Comparison) -> None:
    assert balanced.shortfalls == ()


@pytest.mark.exhaustive
def test_a_variant_does_not_win_on_moves_because_its_partitions_are_offline() -> None:
    """Both followers leave the ISR before the leader dies. Only an unclean election keeps the partition online."""
    kills = ((2, 0.5, 2.5), (0, 1.5, 1.5), (1, 2.5, 3))
    campaign = CAMPAIGN.partition("[[faults]]")[0].replace("nodes = 3", "nodes = 4") + "".join(
        f'[[faults]]\nkind = "kill"\ntarget = "node:{node}"\nat_s = {at_s}\nduration_s = {duration_s}\n'
        for node, at_s, duration_s in kills
    )
    unclean = {"config.unclean.leader.election.enable": True}
    comparison = compare(replace(SPEC, campaign=campaign), unclean, {}, range(9), executor=Remote())
    conclusions = {one.name: wording.conclusion(comparison, one) for one in comparison.figures}
    assert (conclusions["leaderless_partition_s"], conclusions["leader_moves"]) == ("A is better", "B did less work")
    assert {(one.variant, one.kind) for one in comparison.shortfalls} == {("B", "offline")}
    document = json.loads(json.dumps(storage.to_document(comparison)))
    schemas.validate(document, {"$defs": SCHEMA["$defs"], "$ref": "#/$defs/comparison"})


@pytest.mark.exhaustive
def test_the_built_in_selector_does_not_differ_from_itself() -> None:
    comparison = compare(SPEC, BUILT_IN, BUILT_IN, range(9), executor=Remote())
    assert {(one.interval, one.ties, one.better) for one in comparison.figures} == {((0, 0), 9, None)}
    assert (comparison.diverged, comparison.excluded) == ((), ())
    json.dumps(storage.to_document(comparison), allow_nan=False)


def test_a_setting_changes_nothing_else_in_the_campaign() -> None:
    spec = RunSpec.from_file("builtin:explore", backend="sim")
    campaign = spec.load_campaign()
    variant = variant_spec(spec, campaign, {"config.controlled.shutdown.enable": False} | LEAST_LOADED, "B")
    changed = variant.load_campaign()
    assert changed.cluster.config == {**campaign.cluster.config, "controlled.shutdown.enable": False}
    assert replace(changed, cluster=campaign.cluster, text=campaign.text, sha256=campaign.sha256) == campaign
    for seed in range(10):
        assert schedule_of(replace(variant, seed=seed), changed) == schedule_of(replace(spec, seed=seed), campaign)


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("selector.offline", "noop", "unknown key 'selector.offline'"),
        ("config", 1, "unknown key 'config'"),
        ("selectors.ofline", "noop", "unknown election reason 'ofline'"),
        ("selectors.offline", "least-loded", "least-loaded"),
        ("selectors.offline", 3, "does not name a plugin"),
        ("assignment", "", "does not name a plugin"),
        ("assignment", {"name": "capacity-weighted", "colour": 1}, "rejected its options"),
        ("config.num.partition", 1, "num.partitions"),
        ("config.num.partitions", None, "is not a positive integer"),
    ],
)
def test_a_bad_setting_is_rejected_before_any_run(key: str, value: object, message: str) -> None:
    with pytest.raises(UsageError, match=message) as raised:
        compare(SPEC, {}, {key: value}, executor=Remote(), on_run=lambda run: pytest.fail("a seed ran"))
    assert "variant B" in str(raised.value)


def test_a_plugin_that_was_never_called_is_reported() -> None:
    comparison = compare(SPEC, {}, {"selectors.reassigned": "least-loaded"}, [1], executor=Remote())
    assert any("B never called least-loaded for reassigned" in note for note in comparison.notes)


def test_an_unsafe_variant_is_never_simply_better(balanced: Comparison) -> None:
    violation = ExcludedRun(seed=9, variant="B", verdict="violated", cause="leader-in-isr", command="")
    unsafe = replace(balanced, seeds=(*balanced.seeds, 9), excluded=(violation,))
    conclusions = {row[-1] for row in wording.rows(unsafe)}
    assert "B is better, but unsafe" in conclusions and "B is better" not in conclusions
    assert (unsafe.exit_code, unsafe.pairs) == (1, 9)


@pytest.mark.exhaustive
@pytest.mark.parametrize("more", [exhaustive(()), ("--b", "config.num.partitions=2")], ids=["selector", "and config"])
def test_a_violation_is_shown_with_a_command_that_reproduces_it(more: tuple[str, ...], project: Path) -> None:
    ran = run_kcontroller("compare", "c.toml", "--b", "selectors.offline=noop", *more, "--seeds", "1,2", cwd=project)
    assert ran.returncode == 1, ran.stdout + ran.stderr
    assert "0 of 2 pairs compared" in ran.stdout and "B violated an invariant" in ran.stdout
    assert os.listdir(project) == ["c.toml"]  # noqa: PTH208
    command = shlex.split(ran.stdout.partition("to reproduce: ")[2].splitlines()[0])
    again = run_kcontroller(*command[command.index("kcontroller") + 1 :], cwd=project)
    assert again.returncode == 1 and "kcontroller replay runs/two-deaths/" in again.stdout, again.stdout + again.stderr


@pytest.mark.slow
def test_the_json_output_is_the_stored_comparison(project: Path, balanced: Comparison) -> None:
    variants = ("--a", "selectors.offline=offline", "--b", "selectors.offline=least-loaded")
    ran = run_kcontroller("compare", "c.toml", *variants, "--seeds", "0..8", "--out", "out", "--json", cwd=project)
    assert ran.returncode == 0, ran.stderr
    schemas.validate(document := json.loads(ran.stdout), SCHEMA)
    assert document["comparison"] == json.loads((project / "out/comparison.json").read_text())
    assert storage.read_comparison(project / "out/comparison.json") == balanced


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("", "nothing to compare"),
        ("--b least-loaded", "is not KEY=VALUE"),
        ("--a assignment=x --a assignment=y", "set twice"),
        ("--b assignment=x --seeds 5..1", "not a seed list"),
        ("--b assignment=x --backend process --jobs 2", "--jobs"),
        ("--b assignment=rack-aware --out c.toml", "cannot write"),
        ("--b assignment=rack-aware --out .", "will not be replaced"),
    ],
)
def test_bad_options(words: str, message: str, project: Path) -> None:
    (project / "comparison.json").write_text('{"mine": 1}')
    ran = run_kcontroller("compare", "c.toml", *words.split(), cwd=project)
    assert ran.returncode == 2 and message in ran.stderr, ran.stderr
    assert (project / "comparison.json").read_text() == '{"mine": 1}'


@pytest.mark.exhaustive
def test_without_scipy_the_error_names_the_extra(project: Path) -> None:
    code = "import sys; sys.modules['scipy'] = None; from pytest_kcontroller.cli import main; sys.exit(main())"
    command = [sys.executable, "-c", code, "compare", "c.toml", "--b", "assignment=rack-aware"]
    ran = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    assert ran.returncode == 2 and "needs the extra [compare]" in ran.stderr, ran.stderr


@pytest.mark.parametrize(
    ("change", "message"),
    [({"schema": 2}, "needs a newer"), ({"seeds": ["1"]}, r"seeds\[0\]"), ({"figures": [{}]}, r"figures\[0\].name")],
)
def test_a_damaged_file_is_explained(
    change: dict[str, Any], message: str, balanced: Comparison, tmp_path: Path
) -> None:
    (tmp_path / "file").write_text(json.dumps(storage.to_document(balanced) | change))
    with pytest.raises(UsageError, match=message):
        storage.read_comparison(tmp_path / "file")


@pytest.mark.exhaustive
@pytest.mark.parametrize("with_runs", [False, exhaustive(True)])
@pytest.mark.jvm
def test_the_report_shows_the_comparison(with_runs: bool, balanced: Comparison, project: Path, browser: Any) -> None:
    storage.write_comparison(replace(balanced, b={"selectors.offline": "<i>mine</i>"}), project)
    (project / "damaged").mkdir()
    (project / "damaged/comparison.json").write_text("{")
    if with_runs:
        assert run_kcontroller("campaign", "run", "c.toml", "--backend", "sim", cwd=project).returncode == 0
    (project / "report/tables").mkdir(parents=True)  # of an older report
    env = {**os.environ, "GITHUB_STEP_SUMMARY": str(project / "step.md")}
    ran = run_kcontroller("report", ".", cwd=project, env=env)
    assert ran.returncode == 0 and "damaged/comparison.json: cannot be read" in ran.stderr, ran.stderr
    assert (project / "report/tables").exists() == with_runs
    markdown = (project / "report/report.md").read_text()
    assert (project / "step.md").read_text() == markdown
    page = browser.new_page()
    page.goto((project / "report/report.html").as_uri())
    shown = [tuple(row.locator("td").all_inner_texts()) for row in page.locator("tr:has(td.first)").all()]
    for row in wording.rows(balanced):
        assert row in shown and " | ".join(row) in markdown.replace("\\<", "<").replace("\\>", ">")
    assert "B: selectors.offline=<i>mine</i>" in page.inner_text("body")
    assert page.locator(".pairs svg[aria-label^='leader imbalance']").is_visible()
    page.close()
