"""Other workers and programs share the machine, so a test looks only at the processes and ports that it owns."""

import re

from rules import ROOT, sources

WHOLE_MACHINE = re.compile(r"psutil\.(process_iter|pids|net_connections|cpu_percent)\(|getloadavg\(|/proc/net/")
FILTERED = {
    "tests/integration/docker/test_contained_system.py",
    "tests/integration/infra/test_embedded_zookeeper.py",
    "tests/integration/kafka/test_kafka_release.py",
    "tests/integration/sim/test_zookeeper_contract.py",
    "tests/tools/marked_processes.py",
}
"""These files select from the machine's lists by a path, a mark or a port that only their test has."""


def test_no_test_lists_the_processes_or_ports_of_the_machine():
    tests = sources(*(ROOT / "tests" / folder for folder in ("unit", "integration", "docs", "fidelity", "tools")))
    assert {name for name, text in tests.items() if WHOLE_MACHINE.search(text)} == FILTERED
