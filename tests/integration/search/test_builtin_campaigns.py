"""`builtin:NAME` works wherever a campaign file does, however the package is installed."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from kcontroller_chaos.campaign import load_campaign
from kcontroller_chaos.campaign.builtin import builtin_campaigns
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.errors import UsageError
from tests.tools.programs import run_in, run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

ROOT = Path(__file__).parents[3]
FOLDER = ROOT / "chaos/campaigns"
FILES = {f"builtin:{file.relative_to(FOLDER).with_suffix('')}": file for file in FOLDER.rglob("*.toml")}
MARKED = """
import pytest

@pytest.mark.chaos("NAME", seeds=1)
def test_it(khistory):
    assert len(khistory.of("controller.elected")) == 2
"""


@pytest.fixture
def project(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    pytester.makeini("[pytest]")
    return pytester


def test_every_file_of_the_checkout_is_built_in() -> None:
    assert {"builtin:smoke", "builtin:mutants/KAFKA-7235"} < FILES.keys() == builtin_campaigns().keys()
    for name, file in FILES.items():
        spec = RunSpec.from_file(name)
        assert (spec.file, spec.campaign) == (name, file.read_text())


@pytest.mark.parametrize("name", ["", "smok", "smoke.toml", "mutants", "../campaigns/smoke"])
def test_an_unknown_name_lists_the_names(name: str) -> None:
    with pytest.raises(UsageError, match=r"(?s)no such built-in campaign.* smoke, zombie, .*mutants/KAFKA-1188, "):
        load_campaign(Path(f"builtin:{name}"))


@pytest.mark.slow
def test_the_command_to_reproduce_keeps_the_name(tmp_path: Path) -> None:
    options = ("--backend", "sim", "--seeds", "1..2", "--mutant", "KAFKA-6082")
    ran = run_kcontroller("campaign", "run", "builtin:zombie", *options, cwd=tmp_path)
    assert ran.returncode == 1, ran.stderr
    assert "to reproduce: kcontroller campaign run builtin:zombie --seeds" in ran.stdout


@pytest.mark.slow
def test_the_marker_runs_a_builtin_campaign(project: pytest.Pytester) -> None:
    project.makepyfile(
        test_known=MARKED.replace("NAME", "builtin:zombie"), test_unknown=MARKED.replace("NAME", "builtin:zomby")
    )
    ran = run_in(project, "--kc-backend=sim", "--kc-keep=always")
    ran.assert_outcomes(passed=1, errors=1)
    ran.stdout.fnmatch_lines(["*builtin:zomby: no such built-in campaign*"])
    assert len(list(project.path.glob("runs/*/builtin/zombie-seed-1/**/run.json"))) == 1


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "arguments",
    [
        exhaustive(("builtin:smoke::seed-2", "builtin:zombie::seed-2")),
        exhaustive(("-o", "kc_campaigns=builtin:smoke\nbuiltin:zombie", "--kc-seed=2")),
        ("builtin:smoke", "builtin:zombie", "--kc-seed=2", "-n", "1"),
    ],
    ids=["arguments", "ini", "xdist"],
)
def test_pytest_collects_builtin_campaigns(project: pytest.Pytester, arguments: tuple[str, ...]) -> None:
    ran = run_in(project, "--kc-backend=sim", "-rp", *arguments)
    ran.assert_outcomes(passed=2)
    ran.stdout.fnmatch_lines(["PASSED builtin:smoke::seed-2", "PASSED builtin:zombie::seed-2"])


@pytest.mark.slow
def test_pytest_rejects_an_unknown_name(project: pytest.Pytester) -> None:
    ran = run_in(project, "builtin:smok")
    assert ran.ret == pytest.ExitCode.USAGE_ERROR
    ran.stderr.fnmatch_lines(["*builtin:smok: no such built-in campaign"])


@pytest.mark.exhaustive
def test_a_built_package_has_the_campaigns(tmp_path: Path) -> None:
    site = tmp_path / "site"
    subprocess.run(
        [
            sys.executable,
            "-m",
            "pip",
            "install",
            "-q",
            "--no-index",
            "--no-build-isolation",
            "--no-deps",
            "--target",
            site,
            ROOT,
        ],
        check=True,
    )
    code = "from kcontroller_chaos.campaign.builtin import builtin_campaigns as b; print(*b().values(), sep='\\n')"
    env = os.environ | {"PYTHONPATH": str(site)}
    found = subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, env=env, text=True).splitlines()
    assert set(found) == {
        str(site / "kcontroller_chaos/campaigns" / file.relative_to(FOLDER)) for file in FILES.values()
    }
