"""The note on a `command` client that may have started after the last fault."""

import pytest
from kcontroller_chaos.analysis.clients.applications.late_start import late_start_notes

from kcontroller_chaos.analysis.clients.records.commands import Application
from tests.tools.histories.record_runs import Run

RELAY = {"topic": "out", "alternatives": ["dead"]}


@pytest.mark.parametrize(
    ("command", "empty", "has_note"),
    [
        (Application((), [RELAY]), {"out", "dead"}, True),
        (Application((), [RELAY]), {"out"}, False),
        (Application((), [RELAY], has_ready=True), {"out", "dead"}, False),
        (Application((), [{"topic": "out", "messages": []}]), {"out"}, False),
        (Application(("in",), processed={("in", "a"): [10**12]}), (), True),
        (Application(("in",), processed={("in", "a"): [10**12, 0]}), (), False),
    ],
)
def test_a_client_without_early_work_gets_a_note_if_there_was_a_fault(command, empty, has_note):
    run = Run()
    assert not list(late_start_notes(run.history(), {"own": command}, empty))
    run.fault("kill", 1, "asked", "applied", "healed")
    assert len(list(late_start_notes(run.history(), {"own": command}, empty))) == has_note
