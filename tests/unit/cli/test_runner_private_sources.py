"""The runner never looks up a project's private packages in the public index."""

import json

import pytest

from pytest_kcontroller.cli.container import layer
from pytest_kcontroller.cli.container.requirements import of_package
from pytest_kcontroller.errors import UsageError

PROJECT = "project.name = 'app'\nproject.dependencies = ['rules']\n"
OURS = "https://me:made-up@packages.invalid/simple"
PUBLIC = "https://pypi.org/simple"
MAPPED = [
    "tool.uv.sources.rules.path = '../rules'",
    "tool.uv.sources.rules.workspace = true",
    "tool.uv.sources.rules = [{ git = 'https://git.invalid/rules' }]",
    f"tool.uv.sources.rules.index = 'ours'\ntool.uv.index = [{{ name = 'ours', url = '{OURS}', explicit = true }}]",
    "tool.poetry.group.test.dependencies.rules.source = 'ours'",
    "tool.pdm.dev-dependencies.dev = ['-e rules @ file:///${PROJECT_ROOT}/rules']",
    "dependency-groups.dev = [{ include-group = 'lint' }, 'Rules[all] @ git+https://git.invalid/rules']",
    "tool.uv.override-dependencies = ['rules @ git+https://git.invalid/rules']",
]
INDEXES = [
    ("pyproject.toml", f"tool.uv.index = [{{ url = '{OURS}' }}]", []),
    ("pyproject.toml", f"tool.uv.extra-index-url = ['{OURS}']", []),
    ("pyproject.toml", f"tool.uv.pip.index-url = '{OURS}'", []),
    ("pyproject.toml", f"tool.poetry.source = [{{ name = 'ours', url = '{OURS}' }}]", []),
    ("pyproject.toml", f"tool.pdm.source = [{{ name = 'pypi', url = '{OURS}' }}]", []),
    ("uv.toml", f"index = [{{ url = '{OURS}' }}]", []),
    ("uv.toml", "", [f"--extra-index-url={OURS}", "rules"]),
    ("uv.toml", "", [f"-i {OURS}"]),
    ("uv.toml", "", [f"-i {OURS}", f"--extra-index-url {PUBLIC}", "rules"]),
    ("uv.toml", "", [f"--extra-index {OURS}", "rules"]),
    ("uv.toml", "", [f"--find-links {OURS}", "rules"]),
    ("uv.toml", "", ["-f wheels", "rules"]),
    ("uv.toml", "", ["--no-index", f"-f {OURS}"]),
    ("Pipfile", f"source = [{{ name = 'ours', url = '{OURS}' }}]", []),
]
HARMLESS = [
    ("tool.uv.sources.pytest-kcontroller.path = '../checkout'", []),
    ("tool.uv.sources.app.workspace = true", []),
    (f"tool.uv.sources.rules.index = 'main'\ntool.uv.index = [{{ name = 'main', url = '{PUBLIC}' }}]", []),
    (f"tool.uv.index = [{{ name = 'upload', url = '{OURS}', explicit = true }}]", []),
    ("tool.poetry.source = [{ name = 'PyPI' }]\ntool.poetry.dependencies.rules = '^1'", []),
    ("", [f"-i {PUBLIC}"]),
    ("", [f"--index-url {OURS}", "rules==1"]),
    ("", [f"--index-url {OURS}", f"--extra-index-url {OURS}/more", "rules==1"]),
    ("", ["--no-index", f"--find-links {OURS}", "rules==1"]),
    ("dependency-groups.dev = ['linter @ git+https://git.invalid/linter']", []),
]


def assert_refused(root, listed, cause):
    with pytest.raises(UsageError, match=cause) as raised:
        of_package(root, listed)
    assert "--image" in raised.value.hint
    assert "made-up" not in str(raised.value)


@pytest.mark.parametrize("tables", MAPPED)
def test_a_mapped_dependency_needs_a_base(tmp_path, tables):
    (tmp_path / "pyproject.toml").write_text(PROJECT + tables)
    assert_refused(tmp_path, [], "its own source for rules")
    package = of_package(tmp_path, own_base=True)
    assert (package.mapped, package.has_index) == (["rules"], False)


@pytest.mark.parametrize(("file", "tables", "listed"), INDEXES)
def test_an_own_index_needs_a_base(tmp_path, file, tables, listed):
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    with (tmp_path / file).open("a") as settings:
        settings.write(tables)
    assert_refused(tmp_path, listed, "its own package index")
    assert of_package(tmp_path, listed, own_base=True).has_index


@pytest.mark.parametrize(("tables", "listed"), HARMLESS)
def test_other_projects_need_no_base(tmp_path, tables, listed):
    (tmp_path / "pyproject.toml").write_text(PROJECT + tables)
    assert "rules" in of_package(tmp_path, listed).lines


def test_a_base_with_the_public_index_installs_nothing_for_a_project_with_its_own(tmp_path, monkeypatch):
    monkeypatch.setattr(layer, "_configured_indexes", lambda: [PUBLIC, OURS])
    monkeypatch.setattr(layer, "_install", lambda *_: pytest.fail("pip was started"))
    settings = tmp_path / "settings.json"
    settings.write_text(json.dumps({"lines": ["rules"], "private": [], "has_index": True, "proxies": {}}))
    with pytest.raises(SystemExit, match="PIP_INDEX_URL"):
        layer.main(settings)
