"""The lines of one `process` order its steps, although a single poll has read them all."""

import json

import pytest

from kcontroller_chaos.analysis.clients.applications.activity import Activity
from kcontroller_chaos.analysis.clients.programs.read_anomalies import STALE, read_anomalies
from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.evaluation.program_figures import write_notes
from kcontroller_chaos.history.operations import OperationLog
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.workloads.command.pairing import Pairing
from kcontroller_chaos.workloads.command.steps import StepParser
from kcontroller_chaos.workloads.process import OperationRecorder
from kcontroller_chaos.znode_invariants import one_writer
from pytest_kcontroller.cluster.nodes.program.json_lines import Line
from pytest_kcontroller.runtime.real import RealClock, RunStart
from tests.tools.histories.service_events import END


def record(*lines, final=False):
    """Every line is printed between 100 and 900 us. The client's clock counts microseconds."""
    log = OperationLog(None)
    parser = StepParser(lambda: (0, 1), lambda reading: reading, 0)
    recorder = OperationRecorder(log, RealClock(RunStart.now()))
    pairing = Pairing(recorder, "command-0", copy=0, copies=1, started_us=0, final=final, activity=Activity())
    for number, fields in enumerate(lines, 1):
        line = Line(number=number, text=json.dumps(fields).encode(), earliest_us=100, latest_us=900)
        pairing.add(parser.parse(line))
    return list(log)


def history(steps):
    return build_history([END], operations=steps)


def done(f, value, **fields):
    return {"type": "ok", "f": f, "value": value, **fields}


def write(value, outcome="ok", **fields):
    return {"type": "invoke", "f": "write", "value": value, **fields}, {"type": outcome, "f": "write", **fields}


def read(values, **fields):
    return {"type": "invoke", "f": "read", **fields}, done("read", values, **fields)


STALE_READS = {
    "own write": ([*write(1), *read([])], 1),
    "fresh": ([*write(1), *read([1])], 0),
    "later write": ([*write(1), *read([1]), *write(2)], 0),
    "unacknowledged write": ([*write(1), *write(2, "info"), *read([1])], 0),
    "own earlier read": ([*write(1, "info", process=1), *read([1]), *read([])], 1),
    "another thread": ([*write(1, process=1), *read([])], None),
    "completions of a named thread": ([done("write", 1, process=0), done("read", [], process=0)], 1),
    "completions of any thread": ([done("write", 1), done("read", [])], None),
    "the same microsecond": ([*write(1, at_ns=200), *read([], at_ns=200)], 1),
    "an invoke that is printed late": ([*write(1, at_ns=300), *read([], at_ns=200)], None),
    "overlapping times": (
        [done("write", 1, process=0, at_ns=300), done("read", [], process=0, start_ns=200, at_ns=400)],
        None,
    ),
    "threads that later prove to share the number": (
        [done("write", 1, process=0), done("read", [], process=0), done("write", 2, process=0, start_ns=50)],
        None,
    ),
}


@pytest.mark.parametrize(("lines", "count"), STALE_READS.values(), ids=STALE_READS)
def test_stale_reads(lines, count):
    assert read_anomalies(history(record(*lines)))[STALE].count == count


def test_a_run_that_stored_no_order_is_judged_by_its_times():
    steps = record(*write(1), *read([]))
    for step in steps:
        del step["order"]
    assert read_anomalies(history(steps))[STALE].count is None


@pytest.mark.parametrize(("values", "noted"), [([], True), ([1], False)])
def test_a_note_counts_the_reads_that_may_be_another_threads(values, noted):
    run = history(record(done("write", 1), done("read", values)))
    notes = write_notes(run, {"writes_acknowledged": 1, "client_unavailable_s": 0})
    assert any(note.startswith("not counted as stale: 1 read ") for note in notes) == noted


@pytest.mark.parametrize(("process", "lost"), [(0, [1]), (1, [])])
def test_a_final_read_must_have_the_earlier_writes_of_its_thread(process, lost):
    run = history(record(*write(1, process=process), *read([]), final=True))
    assert [call.value for call in write_analysis(run).missing] == lost


@pytest.mark.parametrize(("process", "violated"), [(0, True), (1, False)])
def test_one_thread_finds_two_writers(process, violated):
    run = history(record(*write(1, node=0), *write(2, node=1, process=process), *write(3, node=0)))
    (invariant,) = one_writer()
    assert (invariant.evaluate(run)["verdict"] == "violated") == violated
