"""What `kcontroller runner` installs, copies in and copies out. tests/integration/docker runs it on engines."""

import hashlib
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from kcontroller_chaos.catalogue import load_catalogue, missing
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import check_all
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.container.entry import INSTALLED, _hidden, _taken_for_packages
from pytest_kcontroller.cli.container.ignored_files import leave_out_ignored
from pytest_kcontroller.cli.container.image import _proxies
from pytest_kcontroller.cli.container.layer import PIN, _private_sources
from pytest_kcontroller.cli.container.lifetime import Upload
from pytest_kcontroller.cli.container.lost_tests import omitted_paths, would_collect
from pytest_kcontroller.cli.container.project import STATE, Project
from pytest_kcontroller.cli.container.requirements import listed_in, name_in_index, of_package, unread_files
from pytest_kcontroller.cli.container.results import apply_results
from pytest_kcontroller.cli.container.runner import passed_variables
from pytest_kcontroller.errors import EnvironmentFailure, UsageError


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def read(root):
    files = {str(path.relative_to(root)): path.read_text() for path in root.rglob("*") if path.is_file()}
    return {name: text for name, text in files.items() if not name.startswith(STATE)}


def send(root, *excluded):
    with tarfile.open(fileobj=io.BytesIO(), mode="w") as archive:
        return Project(root, ["pytest"], excluded).add_to(Upload(archive, 0), Path("copy"))


def receive(root, sent, files):
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w") as archive:
        upload = Upload(archive, 0)
        upload.add("copy/link", type=tarfile.SYMTYPE, linkname="..")
        for name, text in files.items():
            upload.add(f"copy/{name}", text.encode())
    file.seek(0)
    apply_results(file, root, sent)


def test_only_the_user_can_exclude_a_test(tmp_path):
    copied = ["tests/test_a.py", "tests/data/small", "runs/a/run.json"]
    left = [".git/HEAD", "env/pyvenv.cfg", "env/bin/pip", "a/__pycache__/a.pyc", "data/large", "a/b.iso"]
    write(tmp_path, dict.fromkeys(copied + left, "") | {".dockerignore": "tests"})
    sent = send(tmp_path, "./data/", "*.iso")
    assert set(map(str, sent)) == {".dockerignore", *copied}


@pytest.mark.parametrize("name", ["pytest.ini", "pyproject.toml", "conftest.py"])
def test_a_folder_below_pytests_settings_is_rejected_unless_it_has_its_own(tmp_path, name):
    write(tmp_path, {name: "[tool.pytest.ini_options]", "part/pyproject.toml": "[project]"})
    with pytest.raises(UsageError, match="would not copy pytest's settings"):
        send(tmp_path / "part")
    write(tmp_path, {"part/pytest.ini": ""})
    assert Path("pytest.ini") in send(tmp_path / "part")


def test_a_link_out_of_the_project_is_rejected(tmp_path):
    (tmp_path / "tests").symlink_to("../tests")
    with pytest.raises(UsageError, match="leads out of the project"):
        send(tmp_path)


def test_results_replace_old_ones_and_edits_stay(tmp_path):
    write(tmp_path, {"a.py": "old", "b.py": "old", "report/page": "old", "report/table/part-1": "old"})
    sent = send(tmp_path)
    write(tmp_path, {"a.py": "edited"})
    (tmp_path / "b.py").unlink()
    receive(tmp_path, sent, {"a.py": "old", "b.py": "old", "report/page": "new"})
    assert read(tmp_path) == {"a.py": "edited", "report/page": "new"}
    assert not (tmp_path / "report/table").exists()


def test_a_conflict_loses_neither_version(tmp_path):
    write(tmp_path, {"a.py": "old"})
    sent = send(tmp_path)
    write(tmp_path, {"a.py": "edited"})
    results = {"junit.xml": "new", "a.py": "formatted"}
    with pytest.raises(EnvironmentFailure, match="changed meanwhile"):
        receive(tmp_path, sent, results)
    assert read(tmp_path) == {"a.py": "edited"}
    (aside,) = tmp_path.glob(f"{STATE}/results-*")
    assert read(aside) == results


def test_results_stay_in_the_project_and_out_of_git(tmp_path):
    root = tmp_path / "project"
    root.mkdir()
    receive(root, {}, {"../../../outside": "", "link/outside": "", ".git/config": ""})
    (root / "up").symlink_to("..")
    with pytest.raises(EnvironmentFailure):
        receive(root, {}, {"up/outside": ""})
    assert list(tmp_path.iterdir()) == [root]
    assert not (root / ".git").exists()


@pytest.mark.parametrize(
    "line",
    [
        "pytest-kcontroller",
        "Pytest_KController[all]>=0.7  # ours",
        "pytest-kcontroller @ git+https://example.invalid/fork.git",
        "git+https://example.invalid/pytest-kcontroller.git@main",
        "vendor/pytest_kcontroller-0.8.0-py3-none-any.whl",
        "-e ../pytest-kcontroller",
        "-e .",
    ],
)
def test_what_is_copied_is_not_fetched(tmp_path, line):
    write(tmp_path, {"dev.txt": "-r base.txt\npytest-kcontroller-racks", "base.txt": f"{line}\nnumpy"})
    assert listed_in(tmp_path / "dev.txt") == ["numpy", "pytest-kcontroller-racks"]


@pytest.mark.parametrize("option", ["-c {}", "-c{}", "--constraint={}", '--constraint "{}"'])
def test_constraints_are_read_beside_the_file_that_names_them(tmp_path, option):
    write(tmp_path, {"dev.txt": option.format("requirements/pins.txt")})
    write(tmp_path / "requirements", {"pins.txt": "a==1\n--pre\n-c b.txt\n-r c.txt", "b.txt": "b<2", "c.txt": "c"})
    listed = listed_in(tmp_path / "dev.txt")
    assert listed == [f"{PIN}a==1", "--pre", f"{PIN}b<2", "c"]
    assert not list(unread_files(tmp_path, listed))


@pytest.mark.parametrize("name", ["https://me:made-up@example.invalid/a.txt", "/in/the/image.txt", "${PINS}", "a.txt"])
def test_constraints_that_cannot_be_read_are_refused(tmp_path, name):
    write(tmp_path, {"dev.txt": "-r base.txt", "base.txt": f"-c {name}"})
    with pytest.raises(UsageError, match=r"base\.txt.*constraints") as raised:
        listed_in(tmp_path / "dev.txt")
    assert "made-up" not in str(raised.value)


@pytest.mark.parametrize("flag", ["-c", "-r"])
def test_a_circular_constraints_file_gets_a_note_and_still_applies(tmp_path, capsys, flag):
    write(tmp_path, {"dev.txt": "-c pins.txt\na", "pins.txt": f"{flag} pins.txt\na==1"})
    assert listed_in(tmp_path / "dev.txt") == [f"{PIN}a==1", "a"]
    assert "pins.txt: the file includes itself" in capsys.readouterr().err


def test_the_project_gets_constraints_without_hashes_or_build_tools(tmp_path):
    write(tmp_path, {"pyproject.toml": "project.dependencies = ['a']"})
    listed = ["b", f"{PIN}a==1 --hash=sha256:00", f"{PIN}setuptools==65"]
    assert of_package(tmp_path, listed).lines == ["setuptools>=70.1", "a", f"{PIN}a==1"]


def test_a_pip_without_its_private_names_gets_a_remedy(monkeypatch):
    monkeypatch.setitem(sys.modules, "pip._internal.commands", None)
    with pytest.raises(SystemExit, match="another version of pip"):
        _private_sources([])


def test_an_sdk_without_its_private_names_gets_a_note(capsys):
    assert _proxies(SimpleNamespace(api=object())) == {}
    assert "no proxies" in capsys.readouterr().err


def test_another_package_in_this_repository_is_fetched(tmp_path):
    line = "demote @ git+https://example.invalid/pytest-kcontroller.git#subdirectory=demote"
    (tmp_path / "dev.txt").write_text(f"{line}\r\n", encoding="utf-16")
    assert listed_in(tmp_path / "dev.txt") == [line]


@pytest.mark.parametrize(
    ("text", "kind", "unread"),
    [
        ("[dependency-groups]\ndev = ['numpy']", "loose", ["[dependency-groups]"]),
        ("project.dynamic = ['version', 'dependencies']", "maybe-package", ["dynamic dependencies"]),
        ("project.entry-points.kcontroller.a = 'a'", "package", []),
        ("tool.poetry.dependencies.numpy = '2'\n[build-system]", "package", ["[tool.poetry.dependencies]"]),
        ("tool.poetry.package-mode = false\n[build-system]", "maybe-package", []),
        ("tool.uv.package = false\n[build-system]", "maybe-package", []),
    ],
)
def test_only_a_package_must_install_and_unread_dependencies_are_named(tmp_path, text, kind, unread):
    write(tmp_path, {"pyproject.toml": text})
    package = of_package(tmp_path)
    assert (package.kind, package.unread) == (kind, unread)


@pytest.mark.parametrize("table", ["tool.uv.sources", "tool.poetry.dependencies"])
def test_a_mapped_name_is_found_in_any_spelling(tmp_path, table):
    dependencies = "project.dependencies = ['pytest-kcontroller', 'our.rules[a]>1']"
    write(tmp_path, {"pyproject.toml": f"{dependencies}\n{table}.Our_Rules.path = '../rules'"})
    package = of_package(tmp_path, own_base=True)
    assert list(map(name_in_index, package.lines)) == ["setuptools", "our-rules"]
    assert package.mapped == ["our-rules"]


@pytest.mark.slow
def test_a_mapped_name_may_come_from_any_index_but_the_public_one():
    program = (
        f"from {_private_sources.__module__} import _private_sources; print(*_private_sources(['-f /wheels', 'a']))"
    )
    env = {"PIP_CONFIG_FILE": os.devnull, "PIP_EXTRA_INDEX_URL": "file:///ours"}
    options = subprocess.check_output([sys.executable, "-c", program], env=env, text=True)
    assert options == "--index-url file:///nonexistent --extra-index-url file:///ours -f /wheels\n"


def test_a_file_of_the_install_comes_back_only_if_the_command_changed_it(tmp_path):
    installed = dict.fromkeys(["_version.py", "log"], hashlib.sha256(b"install").hexdigest())
    receive(tmp_path, {}, {INSTALLED: json.dumps(installed), "_version.py": "install", "log": "command"})
    assert read(tmp_path) == {"log": "command"}


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
@pytest.mark.parametrize(
    ("command", "included", "also_sent", "left_out"),
    [
        (["pytest", ".", "tests"], [], [], ".env, runs, tests/.env"),
        (["tool", "--env-file=./.env"], [], [".env"], "runs, tests/.env"),
        (["kcontroller", "report", "runs"], [], ["runs/a/run.json", "runs/b/run.json"], ".env, tests/.env"),
        (["kcontroller", "replay", "runs/a"], [], ["runs/a/run.json"], ".env, runs/b, tests/.env"),
        (["pytest"], ["*.env"], [".env", "tests/.env"], "runs"),
    ],
)
def test_a_remote_engine_gets_a_twice_ignored_file_only_if_it_is_named(
    tmp_path, command, included, also_sent, left_out
):
    always = {".gitignore": ".env\nkeys\nruns\n", ".dockerignore": "# secrets\r\n**/.env\r\nruns/\r\ntests/*.py\r\n"}
    always |= {"keys/a": "", "tests/test_a.py": ""}
    write(tmp_path, always | dict.fromkeys([".env", "tests/.env", "runs/a/run.json", "runs/b/run.json"], ""))
    subprocess.run(["git", "init"], cwd=tmp_path, check=True)
    project = Project(tmp_path, [])

    omitted, only_git = leave_out_ignored(project, command, included)

    assert {str(path.relative_to(tmp_path)) for path in project.paths if path.is_file()} == {*always, *also_sent}
    assert f"git and .dockerignore ignore: {left_out};" in omitted
    assert "gets files that git ignores: keys\n" in only_git


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("setup.cfg", "[tool:pytest]\ntestpaths = . tests ../absent\n  ../sha* slow"),
        ("pyproject.toml", "[tool.pytest.ini_options]\ntestpaths = ['tests/*', '../absent', '../sha*', 'slow']"),
        ("pytest.toml", "[pytest]\ntestpaths = ['../sha*', 'slow']"),
    ],
)
def test_a_configured_path_is_lost_only_if_the_caller_has_it(tmp_path, name, text):
    files = ["shared/test_a.py", "app/tests/test_a.py", "app/tests/__pycache__/a.pyc", "app/slow/test_a.py"]
    write(tmp_path, dict.fromkeys(files, "") | {f"app/{name}": text})
    project = Project(tmp_path / "app", [], ["slow"])
    assert list(omitted_paths(project, Path("/in/copy"), "testpaths")) == ["/in/sha*", "/in/copy/slow"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "option"),
    [
        ("conf.py", "-q"),
        ("conf.py", "--doctest-modules"),
        ("a.rst", "--doctest-glob=*.rst"),
        ("old/test_a.py", "--ignore=docs"),
        ("old/test_a.py", "--ignore=docs/old"),
    ],
)
def test_an_omitted_file_counts_only_if_pytest_collects_it(pytester, monkeypatch, name, option):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    text = '"""\n>>> 1\n1\n"""\ndef test_a(): pass'
    write(pytester.path, {"pytest.ini": "[pytest]\ntestpaths = docs", f"docs/{name}": text})
    items, _ = pytester.inline_genitems(option)
    assert would_collect(pytester.parseconfig(option), pytester.path / "docs", name) == bool(items)


def test_a_requirements_file_is_named_if_it_has_other_lines(tmp_path):
    write(tmp_path, {"requirements/base.txt": "a", "requirements/ci.txt": "-e .[ci]", "requirements-dev.txt": "a\nb"})
    assert list(unread_files(tmp_path, ["a"])) == ["requirements/ci.txt", "requirements-dev.txt"]


def test_the_install_hides_only_what_setuptools_names_and_restores_it(tmp_path):
    write(tmp_path, {"runs/mine": "mine", "requirements/base.txt": ""})
    error = b"requirements to build\nMultiple top-level packages discovered in a flat-layout: ['runs', 'acme']."
    (runs,) = _taken_for_packages(set(tmp_path.iterdir()), subprocess.CompletedProcess([], 1, stderr=error))
    with _hidden(runs):
        assert not runs.exists()
        write(runs, {"built": "new"})
    assert read(runs) == {"mine": "mine", "built": "new"}


def test_a_missing_invariant_stops_only_the_runs_that_it_applies_to(monkeypatch):
    attributes = {"plugin": "ours", "name": "rule", "kind": "safety", "expected": "a rule", "source": "policy"}
    monkeypatch.setattr(missing, "CALLERS_INVARIANTS", [attributes])
    invariants = [load_catalogue().invariant("rule")]
    missing.check_none_missing(invariants, program=True)
    with pytest.raises(UsageError, match="rule of your plugin ours"):
        missing.check_none_missing(invariants, program=False)
    with pytest.raises(UsageError, match="--allow-missing"):
        check_all(History(()), invariants)

    attributes["needs_records"] = True
    invariants = [load_catalogue().invariant("rule")]
    missing.check_none_missing(invariants, program=False)
    assert check_all(History(()), invariants) == []


def test_other_variables_are_passed_only_on_request(monkeypatch):
    for name in ("KC_OWN", "WANTED", "KCONTROLLER_JAVA"):
        monkeypatch.setenv(name, "1")
    variables = passed_variables(["WANTED", "SET=a=b"])
    assert variables.items() >= {"KC_OWN": "1", "WANTED": "1", "SET": "a=b"}.items()
    assert "KCONTROLLER_JAVA" not in variables


@pytest.mark.parametrize(
    ("words", "files", "message"),
    [
        ("--image ours --extras docker -- pytest", {}, "leave out --image"),
        ("--", {}, "no command"),
        ("--extras report -- pytest", {}, "reports"),
        ("--env NOT_SET_ANYWHERE -- pytest", {}, "export it"),
        ("--requirements dev.txt -- pytest", {}, "dev.txt: cannot be read"),
        ("-- pytest --junitxml=../junit.xml", {}, "would be lost"),
        ("-- pytest", {"pyproject.toml": "project = 1"}, "cannot read the dependencies"),
        ("-- pytest", {"requirements.txt": "-r requirements.txt"}, "includes itself"),
        ("-- pytest", {"requirements.txt": "-e .[test]"}, "cannot install the extras"),
        ("-- pytest", {"pyproject.toml": "tool.uv.sources.rules.path = '../rules'"}, "its own source for rules"),
    ],
)
def test_bad_input_is_rejected_before_anything_starts(tmp_path, monkeypatch, capsys, words, files, message):
    write(tmp_path, files)
    monkeypatch.chdir(tmp_path)
    assert main(["runner", *words.split()]) == 2
    assert message in capsys.readouterr().err
