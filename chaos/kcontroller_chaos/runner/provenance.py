"""Finds the commit under test, its branch and ancestors, and the CI job, which run.json records.

The commit is `KC_COMMIT`, else the HEAD of the working directory, else the one in the CI service's variables.
"""

import json
import os
import re
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

from kcontroller_chaos.history.rundir import utc_timestamp
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import printable

COMMIT_VARIABLE = "KC_COMMIT"
#: Passes the caller's provenance as JSON to the runner's container, which has neither .git nor the CI job's variables.
CALLER_VARIABLE = "KCONTROLLER_PROVENANCE"
#: A run records the first digits of its nearest ancestors. Reports reach older ones through other tested commits.
ABBREVIATED = 10
MAX_ANCESTORS = 200
_NO_GIT = "git is not on the PATH; install it before the checkout"
_HASH = re.compile(r"[0-9a-f]{4,64}")
#: The path from a repository's page to its commits. The layout of other hosts is not known.
_COMMIT_PATHS = {
    "github.com": "commit", "gitlab.com": "-/commit", "codeberg.org": "commit", "bitbucket.org": "commits",
    "dev.azure.com": "commit",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class _Service:
    """A CI service, which sets the variable `marker`. The other fields are templates of its variables."""

    marker: str
    commit: str
    branch: str
    pipeline: str  # equal in all jobs of a build, and in their retries
    job_url: str
    remote: str = ""
    commits_url: str = ""


_SERVICES = (
    _Service(
        "GITHUB_SHA",
        "{GITHUB_SHA}",
        "{GITHUB_REF_NAME}",
        "{GITHUB_RUN_ID}",
        "{GITHUB_SERVER_URL}/{GITHUB_REPOSITORY}/actions/runs/{GITHUB_RUN_ID}",
        commits_url="{GITHUB_SERVER_URL}/{GITHUB_REPOSITORY}/commit",
    ),
    _Service(
        "CI_COMMIT_SHA", "{CI_COMMIT_SHA}", "{CI_COMMIT_REF_NAME}", "{CI_PIPELINE_ID}", "{CI_JOB_URL}",
        commits_url="{CI_PROJECT_URL}/-/commit",
    ),
    _Service(
        "CIRCLE_SHA1", "{CIRCLE_SHA1}", "{CIRCLE_BRANCH}", "{CIRCLE_WORKFLOW_WORKSPACE_ID}", "{CIRCLE_BUILD_URL}",
        "{CIRCLE_REPOSITORY_URL}",
    ),
    _Service(
        "BUILDKITE_COMMIT", "{BUILDKITE_COMMIT}", "{BUILDKITE_BRANCH}", "{BUILDKITE_BUILD_ID}", "{BUILDKITE_BUILD_URL}",
        "{BUILDKITE_REPO}",
    ),
    _Service(
        "BUILD_SOURCEVERSION",
        "{BUILD_SOURCEVERSION}",
        "{BUILD_SOURCEBRANCH}",
        "{BUILD_BUILDID}",
        "{SYSTEM_COLLECTIONURI}{SYSTEM_TEAMPROJECTID}/_build/results?buildId={BUILD_BUILDID}",
        "{BUILD_REPOSITORY_URI}",
    ),
    _Service("JENKINS_URL", "{GIT_COMMIT}", "{GIT_BRANCH}", "{BUILD_TAG}", "{BUILD_URL}", "{GIT_URL}"),
    # Jenkins without a root URL
    _Service("GIT_COMMIT", "{GIT_COMMIT}", "{GIT_BRANCH}", "{BUILD_TAG}", "{BUILD_URL}", "{GIT_URL}"),
)  # fmt: skip
_NO_SERVICE = _Service("", "", "", "", "")
MARKERS = ("CI", *(service.marker for service in _SERVICES))
"""The variables that reveal a CI job."""


def provenance() -> dict[str, Any]:
    """Returns these keys of run.json: `commit`, `committed`, `commit_url`, `job_url` and `pipeline`.

    With a commit, it adds `branch` and `ancestors`, and `edited` if that is true.
    Raises UsageError if `KC_COMMIT` is not a hash.
    """
    service = next((candidate for candidate in _SERVICES if os.environ.get(candidate.marker)), _NO_SERVICE)
    given = os.environ.get(COMMIT_VARIABLE, "").strip().lower()
    of_service = _fill(service.commit).lower()
    if given and not _HASH.fullmatch(given):
        raise UsageError(f"{given!r} is not a commit hash", where=COMMIT_VARIABLE, hint="use 4 to 64 hex digits")
    directory = _working_directory()
    commit, committed, ancestors = _resolve(directory, given or "HEAD")
    if not commit and given:
        commit = given
    elif not commit and _HASH.fullmatch(of_service):
        commit = of_service

    commits_url = None
    branch = ""
    if commit and of_service.startswith(commit):  # otherwise the checkout may be of another repository
        commits_url = web_url(_fill(service.commits_url)) or _commits_url(_fill(service.remote))
        branch = _fill(service.branch).removeprefix("refs/heads/").removeprefix("origin/")
    is_checked_out = committed is not None and commit == _resolve(directory, "HEAD")[0]
    if is_checked_out and not branch:
        branch = _git(directory, "branch", "--show-current").output
    if committed and not commits_url:
        commits_url = _commits_url(_git(directory, "config", "--get", "remote.origin.url").output)

    facts: dict[str, Any] = {
        "commit": commit,
        "committed": committed,
        "commit_url": commits_url and f"{commits_url}/{commit}",
        "job_url": web_url(_fill(service.job_url)),
        "pipeline": _fill(service.pipeline) or None,
    }
    if commit:
        facts["branch"] = branch or None
        facts["ancestors"] = ancestors
    of_caller = _of_caller()
    for key, value in facts.items():
        if of_caller.get("commit") == commit or key in ("job_url", "pipeline"):
            facts[key] = value or of_caller.get(key, value)
    if of_caller:
        is_edited = of_caller.get("commit") == commit and bool(of_caller.get("edited"))
    else:
        is_edited = is_checked_out and _is_edited(directory)
    if is_edited:
        facts["edited"] = True
    return facts


def provenance_variables() -> dict[str, str]:
    """Returns the variables with which a copy of the project records the same provenance. Raises as `provenance`."""
    facts = provenance()
    variables = {CALLER_VARIABLE: json.dumps(facts | {"note": unreadable_history_note()})}
    if commit := facts["commit"]:
        variables[COMMIT_VARIABLE] = commit
    return variables


def _of_caller() -> dict[str, str | None]:
    return dict(json.loads(os.environ.get(CALLER_VARIABLE) or "{}"))


def missing_commit_warning() -> str:
    """Returns a warning if a CI job or a checkout yields no commit or no history. Raises as `provenance`."""
    problems = []
    if not provenance()["commit"] and (_in_checkout() or _in_ci()):
        problems.append(
            f"git found no commit, so reports will group these runs by day; set {COMMIT_VARIABLE} to its hash"
        )
    if note := unreadable_history_note():
        problems.append(note)
    return "\n".join(f"warning: {problem}" for problem in problems)


def unreadable_history_note() -> str:
    """Returns a note with the reason if git is missing or cannot read the checkout, and otherwise ""."""
    if of_caller := _of_caller():
        return of_caller["note"] or ""
    reason = _list_commits(_working_directory(), "HEAD").error
    # Without git, a CI service may unpack an archive, which has no .git.
    expects_history = _in_checkout() or (reason == _NO_GIT and _in_ci())
    if not reason or not expects_history:
        return ""
    return f"runs will not record their commit's ancestors, which reports need to show what was fixed: {reason}"


def _in_checkout() -> bool:
    directory = _working_directory()
    if directory is None:
        return False
    return any(os.path.lexists(folder / ".git") for folder in (directory, *directory.parents))


def _is_edited(directory: Path | None) -> bool:
    """Whether a tracked file may differ from HEAD. That does not count in CI, where jobs often edit a version."""
    if _in_ci():
        return False
    status = _git(directory, "--no-optional-locks", "status", "--porcelain", "--untracked-files=no")
    return bool(status.output or status.error)


def _in_ci() -> bool:
    return any(map(os.environ.get, MARKERS))


def web_url(text: str | None) -> str | None:
    """Returns an http(s) URL without credentials, and with unsafe characters quoted. Returns None for anything else."""
    try:
        url = urlsplit(text or "")
        host = url.netloc.rpartition("@")[2]
        _ = url.port  # raises if a password with a slash was taken for the port
    except ValueError:
        return None
    if url.scheme not in ("http", "https") or not host:
        return None
    return quote(url._replace(netloc=host).geturl(), safe="%/:?#=&+~,;", errors="replace")


def compare_url(commit_url: str | None, good: str, bad: str) -> str | None:
    """Returns the page of the commits after `good` up to `bad`, given the page of any commit of the repository."""
    found = re.fullmatch(r"(.+)/(commits?)/[^/]+", commit_url or "")
    if found is None:
        return None
    repository, path = found.groups()
    if path == _COMMIT_PATHS["bitbucket.org"]:
        return web_url(f"{repository}/branches/compare/{bad}%0D{good}")
    if repository.startswith("https://dev.azure.com/"):
        return web_url(f"{repository}/branchCompare?baseVersion=GC{good}&targetVersion=GC{bad}")
    return web_url(f"{repository}/compare/{good}...{bad}")


def tracked_path(file: str) -> str:
    """Returns the file's path from the working directory if git tracks it, and otherwise ""."""
    if not file.isprintable() or not _in_checkout():
        return ""
    listed = _git(_working_directory(), "--literal-pathspecs", "ls-files", "-z", "--", file)
    return listed.output.partition("\0")[0]


def _commits_url(remote: str) -> str | None:
    """Converts a git remote on a known host to the URL under which its commits are."""
    found = re.fullmatch(r"(?:[a-z+]+://)?(?:.*@)?([\w.-]+)(?::\d+/|[:/])([\w./%-]+?)(?:\.git)?/?", remote)
    if found is None or found[1] not in _COMMIT_PATHS:
        return None
    host, repository = found.groups()
    return f"https://{host}/{repository}/{_COMMIT_PATHS[host]}"


def _fill(template: str) -> str:
    """Returns "" if a variable is not set."""
    try:
        return template.format_map(os.environ).strip()
    except KeyError:
        return ""


def _working_directory() -> Path | None:
    try:
        return Path.cwd()
    except FileNotFoundError:  # it was removed
        return None


def _resolve(directory: Path | None, name: str) -> tuple[str | None, str | None, str]:
    """Returns a commit's hash, its time, and those of its nearest ancestors that the clone has."""
    words = _list_commits(directory, name).output.split()
    timestamps = words[0::2]  # each line has a timestamp and a hash
    hashes = words[1::2]
    if not hashes or not re.fullmatch(r"[0-9]{1,10}", timestamps[0]):
        return None, None, ""
    commit, *ancestors = hashes
    committed = utc_timestamp(int(timestamps[0]) * 10**9)
    return commit, committed, " ".join(ancestor[:ABBREVIATED] for ancestor in ancestors)


def _list_commits(directory: Path | None, name: str) -> _GitResult:
    """An unknown name, such as the HEAD of a new repository, gives no output and no error."""
    return _git(directory, "rev-list", "--ignore-missing", "--timestamp", f"-n{MAX_ANCESTORS + 1}", name, "--")


@dataclass(frozen=True, slots=True)
class _GitResult:
    """The output of a git command or, in one line, why it failed."""

    output: str = ""
    error: str = ""


@cache
def _git(directory: Path | None, *arguments: str) -> _GitResult:
    try:
        result = subprocess.run(
            ["git", *arguments],
            cwd=directory,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=5,
            check=False,
        )
    except FileNotFoundError:
        return _GitResult(error=_NO_GIT)
    except OSError as error:
        return _GitResult(error=f"cannot run git: {error.strerror}")
    except subprocess.TimeoutExpired as error:
        return _GitResult(error=f"git did not finish within {error.timeout:.0f} s")
    if result.returncode != 0:
        message = printable(" ".join(result.stderr.split()))
        return _GitResult(error=f"git exited with status {result.returncode}: {message}")
    return _GitResult(output=result.stdout.strip())
