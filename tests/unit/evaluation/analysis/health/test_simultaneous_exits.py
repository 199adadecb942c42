"""What explains an exit at 20 s if events have the same time, as they often do in a simulation."""

import pytest

from kcontroller_chaos.analysis.health.exits import exit_cause
from tests.tools.histories.events import action, at, exits, history
from tests.tools.histories.exits import BUILT_IN, RESTART, disk_fault, kill, last_log_dir_fails, registers

FAULT = "f (mine)"
CAUSES = {
    "disk fault ends": (disk_fault(19, 20), FAULT),
    "directory fails at once": ([BUILT_IN, *disk_fault(20, 20), last_log_dir_fails(20)], FAULT),
    "directory failed at the previous exit": ([BUILT_IN, *disk_fault(17, 21), last_log_dir_fails(18), exits(18)], ""),
    "second exit as a kill ends": ([*kill(18, 20), exits(19)], FAULT),
    "respawn at once": ([at(20, "node.respawned", node=1)], "`respawn`"),
    "test kills at once": ([action(20, "kill", "1")], "the test"),
    "test kills at the previous exit": ([exits(19), action(19, "restart", "1"), action(19, "kill", "1")], "the test"),
    "only the old process registered": ([registers(10), *RESTART], "the test"),
    "the new process registered": ([registers(1), *RESTART, registers(20)], ""),
}


@pytest.mark.parametrize(("events", "cause"), CAUSES.values(), ids=CAUSES)
def test_the_cause_of_an_exit(events, cause):
    run = history(*events, exits(20))
    assert exit_cause(run, run.of("process.exited")[-1]) == cause
