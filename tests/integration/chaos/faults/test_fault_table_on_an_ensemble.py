"""Every fault is observed and lasts on three ZooKeeper servers, for longer than the session timeout.

A client that loses its server then tries the others, and each has its own proxy.
"""

from pathlib import Path

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.infra.timing import scaled
from tests.tools import fault_table

PROCESS = backends.backend("process")
ON_ZOOKEEPER = [name for name in fault_table.supported(PROCESS) if fault_table.FAULTS[name].ends_session]
OTHERS = [name for name in fault_table.supported(PROCESS) if name not in ON_ZOOKEEPER]


@pytest.mark.exhaustive
@pytest.mark.timeout(scaled(600))
@pytest.mark.fixed_times("an armed fault needs an admin action, which has no trigger but waits until it is armed")
@pytest.mark.parametrize("names", [ON_ZOOKEEPER, OTHERS], ids=["can-end-a-session", "others"])
def test_every_long_fault_is_observed_and_healed(tmp_path: Path, names: list[str]) -> None:
    results = fault_table.run_faults(tmp_path, PROCESS, only=names, ensemble=True)
    details = fault_table.format_results(results)
    assert sorted(fault_table.observation_times(results)) == sorted(names), details
    assert {result.verdict for result in results} == {"held"}, details
