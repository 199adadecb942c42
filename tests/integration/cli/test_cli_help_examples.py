"""The examples of each `--help` work when they are run in order in an empty directory."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.cli_parsers import COMMANDS

pytestmark = pytest.mark.simulated

ENVIRONMENT = ("doctor", "up", "node", "gc", "runner")
"""These commands run until they are stopped, act on the whole machine, or pull an image. Their own tests run them."""
SHORTENED = """
set -e
kcontroller() {
    case "$1 $2" in
        "campaign run") command kcontroller "$@" --backend sim --seeds 1..2;;
        compare*) command kcontroller "$@" --seeds 1..2;;
        "conform --jars") ;;  # test_conform_sources.py has a directory of jars
        "drill --input")  # the jar is the reader's; test_drills.py runs real services
            touch billing.jar
            command kcontroller drill --save drills.toml "${@:2}";;
        hunt*) command kcontroller "$@" --max-runs 1 --jobs 1;;
        *) command kcontroller "$@";;
    esac
}
"""
"""Runs the examples on fewer seeds and in simulation. test_cli_help.py checks the backends that they name."""


def examples(name: str) -> list[str]:
    return re.findall(r"^  (.+)$", COMMANDS[name].format_help().partition("\nexamples:\n")[2], re.MULTILINE)


@pytest.mark.parametrize("name", COMMANDS)
def test_help_names_no_file_of_the_checkout(name: str) -> None:
    assert not re.search(r"chaos/campaigns|docs/examples", COMMANDS[name].format_help())


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=[pytest.mark.jvm] if "kcontroller report" in " ".join(examples(name)) else [])
        for name in COMMANDS
        if name.split()[1] not in ENVIRONMENT
    ],
)
def test_examples_work_in_an_empty_directory(name: str, tmp_path: Path) -> None:
    lines = [SHORTENED]
    for example in examples(name):
        command, _, comment = example.partition("  # ")
        status = 1 if comment.endswith("status 1") else 0
        command = re.sub(r" --seeds \S+", "", command)  # they would add up with those of SHORTENED
        lines.append(f"status=0; {command} || status=$?; test $status = {status}")
    assert len(lines) > 1
    env = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}
    env["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{env['PATH']}"
    script = ["bash", "-xc", "\n".join(lines)]
    ran = subprocess.run(script, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=scaled(300))
    assert ran.returncode == 0, ran.stdout + ran.stderr
