"""A distribution from `plugins new` installs, and passes the steps of its CI file."""

import json
import os
import re
import shlex
from pathlib import Path

import pytest
import yaml

from tests.tools.programs import run_kcontroller, run_pytest
from tests.tools.projects import install
from tests.tools.tiers import exhaustive


@pytest.mark.slow
@pytest.mark.parametrize("kind", [exhaustive("selector"), "strategy"])
def test_it_passes_as_generated(kind: str, tmp_path: Path) -> None:
    assert run_kcontroller("plugins", "new", "my-rule", "--kind", kind, cwd=tmp_path).returncode == 0
    project, site = tmp_path / "my-rule", tmp_path / "site"
    steps = yaml.safe_load((project / ".github/workflows/ci.yml").read_text())["jobs"]["test"]["steps"]
    _, tests, campaign, builtin = (shlex.split(step["run"])[1:] for step in steps if "run" in step)
    for words in (campaign, builtin):
        not_installed = run_kcontroller(*words, cwd=project)
        assert not_installed.returncode == 2 and "'my-rule'" in not_installed.stderr, "it must choose the plugin"

    install(project, site)
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    env["PYTHONPATH"] = str(site)
    for run, words in ((run_pytest, tests), (run_kcontroller, campaign), (run_kcontroller, builtin)):
        ran = run(*words, cwd=project, env=env)
        assert ran.returncode == 0, ran.stdout + ran.stderr
    listed = json.loads(run_kcontroller("plugins", "list", "--json", cwd=tmp_path, env=env).stdout)["plugins"]
    (plugin,) = (one for one in listed if one["name"] == f"my_rule_{kind}")
    assert [offer["name"] for offer in plugin["offers"]] == ["my-rule"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("kind", "rank"), [exhaustive("selector", "broker"), ("strategy", "broker.id")])
def test_the_readmes_comparison_prefers_kafka_to_the_lowest_id(kind: str, rank: str, tmp_path: Path) -> None:
    assert run_kcontroller("plugins", "new", "lowest", "--kind", kind, cwd=tmp_path).returncode == 0
    project = tmp_path / "lowest"
    module = project / f"lowest_{kind}.py"
    source = re.sub("return .* # your rule goes here", f"return {rank}", module.read_text())
    source = (
        source.replace("    name =", '    kcontroller_waive = ["spread"]\n    name =') if kind == "strategy" else source
    )
    module.write_text(re.sub("assert .*", "pass", source))
    (command,) = re.findall("kcontroller (compare .*)", (project / "README.md").read_text())

    ran = run_kcontroller(*command.split(), "--plugin", module.stem, "--seeds", "1..10", "--jobs", "1", cwd=project)
    assert re.search("(?m)^leader imbalance .*A is better", ran.stdout), ran.stdout + ran.stderr
    assert not re.search("imbalance.*(B is better|A ends worse)", ran.stdout)
