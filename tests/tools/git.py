"""Runs git for the tests that need a repository."""

import shutil
import subprocess

from tests.tools.required import skip_or_fail

IDENTITY = ("-c", "user.name=dev", "-c", "user.email=dev@example.org", "-c", "commit.gpgsign=false")


def git(*arguments):
    """Returns the output. Mark the test `slow`, because CI runs the fast tests without git."""
    if shutil.which("git") is None:
        skip_or_fail("git", "git is not on the path")
    command = ["git", *IDENTITY, *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
