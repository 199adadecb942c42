"""On a machine with only Python, tests that need other tools are skipped with the reason."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled

ROOT = Path(__file__).parents[2]
CLIENTS = "tests/integration/infra/toxiproxy/test_toxiproxy_clients.py"
TESTS_WITH_TOOLS = (
    "tests/integration/docker",
    "tests/integration/kafka",
    # These files also have long tests that need no tool.
    *(f"--ignore-glob=tests/integration/kafka/*_{name}.py" for name in ("fencing", "jars", "mirror", "sources")),
    f"{CLIENTS}::test_client_output_matches_the_recorded_real_server[embedded-node]",
    f"{CLIENTS}::test_upstream_go_api_tests_pass[real]",
    "tests/integration/system/test_leaders.py::test_finds_split_brain_and_fencing_fixes_it[go]",
)
REASONS = {
    "Docker": r"cannot connect to the Docker engine: .*\n  -> start dockerd",
    "Kafka": r"Kafka \S+ is not in this directory; available releases: none",
    "toxiproxy": r"no real toxiproxy server",
    "node": r"not on the path: node, npm",
    "go": r"go is not on the path: the example of docs/examples/leaders cannot be built",
}


@pytest.mark.exhaustive
def test_skip_reasons_name_the_missing_tool(tmp_path: Path) -> None:
    bare_machine = {"PATH": str(tmp_path), "HOME": str(tmp_path), "DOCKER_HOST": f"unix://{tmp_path}/docker.sock"}
    bare_machine["KCONTROLLER_KAFKA_JARS"] = str(tmp_path / "no-jars")  # jgo could download them
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("KC", "DOCKER"))}
    command = [sys.executable, "-m", "pytest", "-n0", "-rs", "-p", "no:cacheprovider", f"--basetemp={tmp_path}/base"]
    result = subprocess.run(
        [*command, *TESTS_WITH_TOOLS],
        cwd=ROOT,
        env=environment | bare_machine,
        capture_output=True,
        text=True,
        timeout=scaled(180),
    )
    assert result.returncode == 0, result.stdout
    for tool, pattern in REASONS.items():
        assert re.search(pattern, result.stdout), f"{tool}: {result.stdout}"
