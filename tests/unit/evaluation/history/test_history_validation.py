"""An event with a missing or mistyped field is reported with its file and line."""

import json
import shutil
from pathlib import Path

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.history import read_history
from kcontroller_chaos.history.upgrade import ADDED_FIELDS
from kcontroller_chaos.history.validation import event_problem
from kcontroller_reports.inputs.scan import find_runs
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.history.event import field_names, kinds
from tests.tools.stored_runs import CURRENT, LEGACY, RUNS

HEADER = {"writer": "engine", "seq": 0, "t_us": 0}


def damage(run, kind, edit):
    """Edits the first event of this kind and returns its FILE:LINE."""
    for path in sorted((run / "history").iterdir()):
        events = [json.loads(line) for line in path.read_text().splitlines()]
        for number, event in enumerate(events, start=1):
            if event["kind"] == kind and (kind != "zk.txn" or "ops" in event):
                edit(event)
                path.write_text("".join(f"{json.dumps(event)}\n" for event in events))
                return f"{path}:{number}"
    raise AssertionError(f"no {kind} in {run}")


def test_a_repeated_read_still_validates_new_lines(tmp_path):
    run, validated = Path(shutil.copytree(CURRENT, tmp_path / "run")), {}
    first = read_history(run / "history", validated=validated)
    assert read_history(run / "history", validated=validated).events == first.events
    damage(run, "controller.failover", lambda event: event.pop("zxid"))
    for _ in range(2):
        with pytest.raises(UsageError, match="`zxid` is missing"):
            read_history(run / "history", validated=validated)


@pytest.mark.parametrize(
    ("stored", "kind", "edit", "what"),
    [
        (CURRENT, "controller.failover", lambda e: e.pop("zxid"), "`zxid` is missing"),
        (CURRENT, "run.started", lambda e: e.update(t_us="5"), '`t_us` must be an integer, not "5"'),
        (CURRENT, "process.exited", lambda e: e.update(status=True), "`status` must be an integer, not true"),
        (CURRENT, "fault.asked", lambda e: e.update(nodes=[0, None]), "`nodes[1]` must be an integer, not null"),
        (CURRENT, "fault.healed", lambda e: e.update(mode=1), "`mode` must be a string or null, not 1"),
        (CURRENT, "zk.txn", lambda e: e["ops"][0].pop("path"), "`ops[0].path` is missing"),
        (CURRENT, "zk.txn", lambda e: e["ops"][0].update(type=[]), "`ops[0].type` must be a string, not []"),
        (CURRENT, "zk.tree", lambda e: e["partitions"][1].pop("isr"), "`partitions[1].isr` is missing"),
        (CURRENT, "node.metadata", lambda e: e["metadata"].pop("brokers"), "`metadata.brokers` is missing"),
        (
            CURRENT,
            "leader.elected",
            lambda e: e["topics"]["orders"]["leader"].pop(),
            '`topics["orders"]` has columns of different lengths',
        ),
        (LEGACY, "leader.elected", lambda e: e.pop("leader"), '`topics["orders"].leader` is missing'),
        (LEGACY, "fault.asked", lambda e: e.pop("fault_kind"), "`fault_kind` is missing"),
        (LEGACY, "zk.tree", lambda e: e.update(partitions=3), "`partitions` must be a list, not 3"),
    ],
)
def test_checking_and_reporting_name_file_line_and_field(tmp_path, stored, kind, edit, what):
    run = Path(shutil.copytree(stored, tmp_path / "run"))
    expected = f"{damage(run, kind, edit)}: invalid {kind} event: {what}"
    for read in (lambda: read_history(run / "history"), lambda: evaluate_run(run)):
        with pytest.raises(UsageError) as raised:
            read()
        assert str(raised.value).splitlines()[0] == expected
    assert find_runs([run]).remarks == (expected,)


@pytest.mark.slow
@pytest.mark.parametrize(("command", "status"), [("replay", 1), ("shrink", 0)])
def test_replay_and_shrink_name_the_line_and_continue(tmp_path, monkeypatch, capsys, command, status):
    monkeypatch.chdir(tmp_path)
    run = Path(shutil.copytree(CURRENT, "run"))
    where = damage(run, "zk.state", lambda event: event.pop("state"))
    assert main([command, "run"]) == status
    assert capsys.readouterr().err.startswith(f"{where}: invalid zk.state event: `state` is missing\n")


@pytest.mark.parametrize("stored", RUNS, ids=lambda path: path.name)
def test_every_field_of_a_real_event_is_checked(stored):
    for event in {event["kind"]: event for event in read_history(stored / "history").events}.values():
        assert event_problem(dict(event)) is None
        if event["kind"].startswith("admin."):
            continue  # the action's arguments are free-form
        for name in event.keys() - {"ops", "error", *ADDED_FIELDS.get(event["kind"], ())}:
            assert f"`{name}` is missing" in event_problem({key: event[key] for key in event if key != name})
            assert f"`{name}` must be" in event_problem({**event, name: "1.5" if type(event[name]) is float else 1.5})


@pytest.mark.parametrize("kind", kinds(), ids=lambda kind: kind.kind)
def test_every_declared_kind_can_be_checked(kind):
    problem = event_problem({**HEADER, "kind": kind.kind})
    assert problem.endswith("is missing") if field_names(kind) else problem is None


def test_a_field_that_a_later_schema_added_may_be_absent_but_not_mistyped():
    old = {**HEADER, "kind": "plugin.chosen", "plugin": "mine", "reason": None}
    assert event_problem(old) is None
    assert "`module` must be a string" in event_problem({**old, "module": 1})
    del old["plugin"]
    assert "`plugin` is missing" in event_problem(old)


def test_unknown_kinds_and_extra_fields_are_accepted():
    assert event_problem({**HEADER, "kind": "my.kind", "anything": None}) is None
    assert event_problem({**HEADER, "kind": "run.started", "anything": None}) is None
