"""What a run records about its batch, its commit and its CI job."""

import json
import subprocess
from pathlib import Path

import pytest

from kcontroller_chaos.runner.provenance import (
    MAX_ANCESTORS,
    missing_commit_warning,
    provenance,
    provenance_variables,
    web_url,
)
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from tests.tools.git import git

SHA = "ab" * 20
COMMIT_URL, JOB_URL = f"https://github.com/o/r/commit/{SHA}", "https://ci.example/7"


@pytest.fixture(autouse=True)
def outside_a_checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))


@pytest.mark.parametrize(
    ("variables", "commit_url", "job_url"),
    [
        (
            f"GITHUB_SHA={SHA} GITHUB_SERVER_URL=https://github.com GITHUB_REPOSITORY=o/r GITHUB_RUN_ID=7",
            COMMIT_URL,
            "https://github.com/o/r/actions/runs/7",
        ),
        (f"GITHUB_SHA={SHA}", None, None),
        (
            f"CI_COMMIT_SHA={SHA} CI_PROJECT_URL=https://git.example/o/r CI_JOB_URL={JOB_URL}",
            f"https://git.example/o/r/-/commit/{SHA}",
            JOB_URL,
        ),
        (f"GIT_COMMIT={SHA} GIT_URL=https://me:se/cret@github.com/o/r.git BUILD_URL={JOB_URL}", COMMIT_URL, JOB_URL),
        (
            f"CIRCLE_SHA1={SHA} CIRCLE_REPOSITORY_URL=git@github.com:o/r.git CIRCLE_BUILD_URL={JOB_URL}",
            COMMIT_URL,
            JOB_URL,
        ),
        (f"BUILDKITE_COMMIT={SHA} BUILDKITE_REPO=git@git.example:o/r BUILDKITE_BUILD_URL=file:///7", None, None),
        (
            f"BUILD_SOURCEVERSION={SHA} BUILD_REPOSITORY_URI=https://o@dev.azure.com/o/p/_git/r BUILD_BUILDID=7 "
            "SYSTEM_COLLECTIONURI=https://dev.azure.com/o/ SYSTEM_TEAMPROJECTID=p",
            f"https://dev.azure.com/o/p/_git/r/commit/{SHA}",
            "https://dev.azure.com/o/p/_build/results?buildId=7",
        ),
        (f"KC_COMMIT={SHA} GITHUB_SHA={'c' * 40}", None, None),
    ],
)
def test_variables_give_the_commit_without_git(
    variables: str, commit_url: str | None, job_url: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    for variable in variables.split():
        monkeypatch.setenv(*variable.split("="))
    found = provenance()
    assert (found["commit"], found["commit_url"], found["job_url"]) == (SHA, commit_url, job_url)
    assert (found["branch"], found["ancestors"]) == (None, "")
    assert "found no commit" not in missing_commit_warning()


@pytest.mark.slow
def test_no_warning_outside_a_checkout_if_git_is_installed(monkeypatch):
    git("version")
    monkeypatch.setenv("GITHUB_SHA", SHA)
    assert not missing_commit_warning()


@pytest.mark.slow
@pytest.mark.parametrize("commit", [SHA, ""])
def test_warning_quotes_git_if_it_refuses_the_checkout(commit, monkeypatch):
    git("init")
    git("config", "core.repositoryformatversion", "987")
    monkeypatch.setenv("GITHUB_SHA", commit)
    warning = missing_commit_warning()
    assert "ancestors" in warning
    assert "987" in warning


@pytest.mark.parametrize("in_ci", [True, False])
def test_missing_git_is_named_only_where_a_history_is_expected(in_ci, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("GITHUB_SHA", SHA if in_ci else "")
    assert ("git is not on the PATH" in missing_commit_warning()) == in_ci


@pytest.mark.slow
def test_new_repository_is_not_called_unreadable(monkeypatch):
    git("init")
    monkeypatch.setenv("KC_COMMIT", SHA)
    assert not missing_commit_warning()


@pytest.mark.slow
def test_git_precedes_the_service(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GITHUB_SHA", SHA)
    monkeypatch.setenv("GIT_COMMITTER_DATE", "2026-03-01T02:00:00Z")
    git("init")
    git("remote", "add", "origin", "https://token:secret@github.com/o/r.git")
    for message in ("one", "two"):
        git("commit", "--allow-empty", "-m", message)
    head, found = git("rev-parse", "HEAD"), provenance()
    assert (found["commit"], found["committed"]) == (head, "2026-03-01T02:00:00.000Z")
    assert found["commit_url"] == f"https://github.com/o/r/commit/{head}"


@pytest.mark.slow
def test_a_run_records_its_branch_and_the_ancestors_that_the_clone_has(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def recorded(directory: Path) -> tuple[str | None, set[str]]:
        with monkeypatch.context() as patch:
            patch.chdir(directory)  # git's output is cached by directory
            found = provenance()
        return found["branch"], set(str(found["ancestors"]).split())

    def commit(message: str) -> str:
        git("commit", "--allow-empty", "-m", message)
        return git("rev-parse", "HEAD")[:10]

    assert "ancestors" not in provenance()
    git("init", "-b", "main", "origin")
    monkeypatch.chdir(tmp_path / "origin")
    root = commit("root")
    git("checkout", "-b", "feature")
    side = commit("side")
    git("checkout", "main")
    own = commit("own")
    git("merge", "--no-ff", "-m", "merge", "feature")
    git("clone", "--depth=1", Path.cwd().as_uri(), "../shallow")
    git("worktree", "add", "--detach", "../detached", side)
    assert recorded(Path.cwd()) == ("main", {root, side, own})
    assert recorded(tmp_path / "shallow") == ("main", set())
    assert recorded(tmp_path / "detached") == (None, {root})
    monkeypatch.setenv("GITHUB_SHA", git("rev-parse", side))
    monkeypatch.setenv("GITHUB_REF_NAME", "7/merge")
    assert recorded(tmp_path / "detached") == ("7/merge", {root})
    monkeypatch.setenv("KC_COMMIT", own)
    assert recorded(Path.cwd()) == (None, {root})


@pytest.mark.slow
def test_the_number_of_recorded_ancestors_is_limited() -> None:
    git("init", "-b", "main")
    stream = "commit refs/heads/main\ncommitter dev <dev@example.org> 1 +0000\ndata 0\n" * (MAX_ANCESTORS + 5)
    subprocess.run(["git", "fast-import", "--quiet"], input=stream, text=True, check=True)
    ancestors = str(provenance()["ancestors"]).split()
    assert (len(ancestors), ancestors[0]) == (MAX_ANCESTORS, git("rev-parse", "HEAD^")[:10])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "variables", "is_edited"),
    [
        ("tracked", {}, True),
        ("untracked", {}, False),
        ("tracked", {"CI": "true"}, False),
        ("tracked", {"KC_COMMIT": SHA}, False),
    ],
)
def test_a_run_is_edited_if_a_tracked_file_differs_outside_ci(
    file, variables, is_edited, tmp_path_factory, monkeypatch
):
    git("init")
    Path("tracked").write_text("bug")
    git("add", "tracked")
    git("commit", "-m", "one")
    Path(file).write_text("a fix")
    for name, value in variables.items():
        monkeypatch.setenv(name, value)

    direct = provenance()

    assert direct["commit"]
    assert direct.get("edited", False) == is_edited
    move_to_a_copy(tmp_path_factory.mktemp("copy"), monkeypatch)
    assert provenance() == direct


def test_an_invalid_commit_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KC_COMMIT", "--all")
    with pytest.raises(UsageError, match="not a commit hash"):
        provenance()


def test_links_are_http_and_have_no_credentials() -> None:
    assert web_url("https://me:secret@ci.example/a b)") == "https://ci.example/a%20b%29"
    assert {web_url(text) for text in ("javascript:x", "https://me:se/cret@ci.example", "http://[", None)} == {None}


@pytest.mark.slow
def test_runs_record_their_plan_and_a_missing_commit_is_reported_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("BUILDKITE_COMMIT", "HEAD")
    assert main(["campaign", "run", "builtin:smoke", "--backend", "sim", "--seeds", "1..4", "--shard", "2/2"]) == 0
    assert capsys.readouterr().err.count("set KC_COMMIT") == 1
    first, second = (json.loads(file.read_text())["plan"] for file in tmp_path.glob("runs/*/*/run.json"))
    assert first == second
    assert first["campaigns"] == [{"name": "smoke", "seeds": "1..4"}]
    assert (first["shard"], first["shards"], first["runs"], first["total"]) == (2, 2, 2, 4)


def move_to_a_copy(directory, monkeypatch):
    """Continues as the runner's container does: without .git, git or the CI service."""
    for name, value in provenance_variables().items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("CI_COMMIT_SHA", raising=False)
    monkeypatch.setenv("PATH", str(directory))
    monkeypatch.chdir(directory)


@pytest.mark.slow
def test_a_copy_has_the_provenance_of_its_caller_only_for_the_same_commit(tmp_path_factory, monkeypatch):
    git("init")
    for message in ("one", "two"):
        git("commit", "--allow-empty", "-m", message)
    monkeypatch.setenv("CI_COMMIT_SHA", git("rev-parse", "HEAD"))
    monkeypatch.setenv("CI_PROJECT_URL", "https://git.example/o/r")
    monkeypatch.setenv("CI_JOB_URL", JOB_URL)
    monkeypatch.setenv("CI_PIPELINE_ID", "7")
    monkeypatch.setenv("CI", "true")
    direct = provenance()
    assert all(direct.values())
    move_to_a_copy(tmp_path_factory.mktemp("copy"), monkeypatch)
    assert provenance() == direct
    assert not missing_commit_warning()

    monkeypatch.setenv("KC_COMMIT", SHA)
    known = {key: value for key, value in provenance().items() if value}
    assert known == {"commit": SHA, "job_url": JOB_URL, "pipeline": "7"}


def test_a_copy_warns_if_its_caller_cannot_read_the_history(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CI_COMMIT_SHA", SHA)
    move_to_a_copy(tmp_path, monkeypatch)
    assert "git is not on the PATH" in missing_commit_warning()
