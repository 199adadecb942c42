"""The node image contains what a node imports and what the project asks for."""

from pathlib import Path

import pytest

from pytest_kcontroller.cluster.hosts.docker.contents import REQUIREMENTS_VARIABLE, dependency_files, own_files
from pytest_kcontroller.errors import UsageError


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A project with a plugin, a package that the plugin needs, and no extra requirements."""
    (tmp_path / "my_rule.py").write_text("")
    (tmp_path / "placement" / "__pycache__").mkdir(parents=True)
    (tmp_path / "placement" / "__pycache__" / "old.pyc").write_text("")
    (tmp_path / "placement" / "__init__.py").write_text("")
    (tmp_path / "placement" / "table.csv").write_text("")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delenv(REQUIREMENTS_VARIABLE, raising=False)
    return tmp_path


def test_image_has_only_what_a_node_imports(project: Path) -> None:
    tops = {name.split("/")[0] for name in dependency_files(())}
    assert {"kazoo", "psutil", "pluggy", "aiohttp", "cramjam"} <= tops
    assert not tops & {"pytest", "_pytest", "pyspark", "docker", "my_rule.py", "pytest_kcontroller"}
    assert {"pytest_kcontroller/node/main.py", "kcontroller_plugins/__init__.py"} <= own_files().keys()


@pytest.mark.slow
def test_a_named_plugin_is_found_where_it_is_imported_from(project: Path) -> None:
    assert dependency_files(("my_rule",))["my_rule.py"] == project / "my_rule.py"
    assert "placement/table.csv" in dependency_files(("placement.of_racks",))
    with pytest.raises(UsageError, match="there is no module 'no_such_rule'"):
        dependency_files(("no_such_rule",))


def test_a_project_asks_for_distributions_and_paths(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, f"hypothesis, {project / 'placement'}")
    found = dependency_files(())
    assert {"hypothesis/__init__.py", "sortedcontainers/__init__.py"} & found.keys(), "its dependencies are included"
    assert {name for name in found if name.startswith("placement/")} == {"placement/__init__.py", "placement/table.csv"}
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "no-such-distribution")
    with pytest.raises(UsageError, match=r"no-such-distribution is not installed here.*\n.*kc_node_requirements"):
        dependency_files(())
