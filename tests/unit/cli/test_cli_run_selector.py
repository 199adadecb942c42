"""`kcontroller run-selector` calls a selector on a partition that a JSON file describes."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.catalogues.view_file import load_view
from pytest_kcontroller.model.cluster import Assignment
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import partition_view

VIEW = Path(__file__).parents[3] / "docs" / "examples" / "view.json"

PLUGIN = """
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import LeaderChoice

class Mine:
    name = "mine"
    def __init__(self, broker: int = 2) -> None:
        self.broker = broker
    def select(self, partition, reason):
        if self.broker < 0:
            raise RuntimeError("no broker below 0")
        while self.broker == 6: pass
        if self.broker == 8:
            return LeaderChoice(2, object())
        isr = tuple(filter(partition.brokers.live, partition.isr))
        return LeaderChoice(self.broker, isr) if self.broker < 9 else "nine"

@hookimpl
def kcontroller_leader_selectors():
    return [Mine]
"""


@pytest.fixture
def plugin_args(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    (tmp_path / "kct_mine.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.delenv("KCONTROLLER_DEBUG", raising=False)
    return ["mine", str(VIEW), "--plugin", "kct_mine"]


def call_selector(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, dict[str, Any]]:
    status = main(["run-selector", *arguments, "--json"])
    value: dict[str, Any] = json.loads(capsys.readouterr().out)
    return status, value


def test_loads_the_example_view() -> None:
    view = load_view(VIEW)
    assert view.assignment == Assignment((0, 1, 2))
    assert (str(view), view.leader, view.isr, view.unclean_allowed) == ("orders-0", 0, (0, 1, 2), False)
    assert [view.brokers.live(broker) for broker in (0, 1, 2)] == [False, False, True]
    assert (view.brokers.leaders(1), view.brokers.rack(2)) == (4, "b")


@pytest.mark.parametrize("name", ["offline", "preferred", "controlled-shutdown", "reassigned"])
def test_result_matches_a_direct_call(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    reason = ElectionReason(name.replace("-", "_"))
    choice = load_plugins(installed=False).selectors.make(name).select(load_view(VIEW, reason), reason)
    status, output = call_selector(capsys, name, str(VIEW), "--reason", reason.value)
    assert status == 0
    assert output["rejected"] is None
    assert (output["answer"] is None) == (choice is None)
    if choice is not None:
        assert (output["answer"]["leader"], output["answer"]["isr"]) == (choice.leader, list(choice.isr))


def test_prints_the_result(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run-selector", "offline", str(VIEW)]) == 0
    output = capsys.readouterr().out.splitlines()
    assert output == ["offline on orders-0, reason offline:", "  leader      2", "  ISR         2", "  recipients  2"]
    assert main(["run-selector", "preferred", str(VIEW)]) == 0
    assert "none: the partition is unchanged" in capsys.readouterr().out


def test_rejected_result_shows_the_reason_and_the_fallback(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run-selector", "noop", str(VIEW)]) == 1
    output = capsys.readouterr().out
    assert "  rejected    leader 0 is not live\n" in output
    assert output.endswith("the built-in selector offline:\n  leader      2\n  ISR         2\n  recipients  2\n")


def test_options_reach_the_selector(plugin_args: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    status, output = call_selector(capsys, *plugin_args)
    assert (status, output["plugin"]) == (0, "kct_mine")
    assert output["answer"] == {"leader": 2, "isr": [2], "recipients": None}
    status, output = call_selector(capsys, *plugin_args, "--option", "broker=7")
    assert (status, output["rejected"]) == (1, "leader 7 is not live")
    status, output = call_selector(capsys, *plugin_args, "--option", "broker=9")
    assert (status, output["answer"], output["rejected"]) == (1, "'nine'", "'nine' is not a LeaderChoice")
    status, output = call_selector(capsys, *plugin_args, "--option", "broker=8")
    assert (status, output["answer"][:22]) == (1, "LeaderChoice(leader=2,")
    assert output["rejected"].endswith(" must identify brokers by integer ids, in lists or tuples")


def test_exception_is_reported_with_its_location(
    plugin_args: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    status, output = call_selector(capsys, *plugin_args, "--option", "broker=-1")
    line = PLUGIN.splitlines().index('            raise RuntimeError("no broker below 0")') + 1
    assert status == 1
    assert output["rejected"].endswith(f"kct_mine.py:{line}")
    assert output["instead"]["answer"]["leader"] == 2
    monkeypatch.setenv("KCONTROLLER_DEBUG", "1")
    assert main(["run-selector", *plugin_args, "--option", "broker=-1"]) == 1
    assert "Traceback" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["ofline"], "unknown leader selector 'ofline'\n  -> did you mean `offline`?"),
        (["offline", "--reason", "ofline"], "--reason: unknown election reason 'ofline'"),
        (["offline", "--plugin", "kct_not_there"], "the plugin kct_not_there cannot be imported"),
        (["offline", "--option", "weight"], "--option: 'weight' is not KEY=VALUE"),
        (["offline", "--option", f"weight={'[' * 100_000}"], "the leader selector 'offline' of the plugin"),
        (["offline", "--option", "weight=1"], "the leader selector 'offline' of the plugin kcontroller_plugins"),
    ],
)
def test_rejects_invalid_arguments(arguments: list[str], message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run-selector", arguments[0], str(VIEW), *arguments[1:]]) == 2
    assert message in capsys.readouterr().err


MINIMAL_VIEW: dict[str, Any] = {"assignment": {"replicas": [0, 1]}, "isr": [0], "brokers": [{"id": 0}, {"id": 1}]}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"isr": None}, "`isr` must be a list, not null"),
        ({"isr": [0, "1"]}, '`isr[1]` must be an integer, not "1"'),
        ({"isr": ...}, "`isr` is missing"),
        ({"leadr": 1}, "`leadr` is an unknown key\n  -> did you mean `leader`?"),
        ({"leader": True}, "`leader` must be an integer of at least -1, not true"),
        ({"leader": -2}, "`leader` must be an integer of at least -1, not -2"),
        ({"unclean_allowed": 1}, "`unclean_allowed` must be true or false, not 1"),
        ({"assignment": [0, 1]}, "`assignment` must be an object, not [0, 1]"),
        ({"assignment": {}}, "`assignment.replicas` is missing"),
        ({"assignment": {"replicas": [0], "add": []}}, "`assignment.add` is an unknown key"),
        ({"brokers": {"0": {}}}, '`brokers` must be a list, not {"0": {}}'),
        ({"brokers": [{"id": 0}, 1]}, "`brokers[1]` must be an object, not 1"),
        ({"brokers": [{"id": 0}, {"rack": "a"}]}, "`brokers[1].id` is missing"),
        ({"brokers": [{"id": 0, "rack": 7}]}, "`brokers[0].rack` must be a string or null, not 7"),
        ({"brokers": [{"id": 0, "dead": True, "shutting_down": True}]}, "`brokers[0].dead`: a dead broker cannot"),
        ({"leader": 0, "previous_leader": 1}, "`previous_leader`: 1 is not the leader, 0"),
        ({"brokers": [{"id": 0}, {"id": 0}]}, "`brokers[1].id`: duplicate broker id 0"),
    ],
)
def test_invalid_view_names_the_key(
    changes: dict[str, Any], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    view = {key: value for key, value in {**MINIMAL_VIEW, **changes}.items() if value is not ...}
    (tmp_path / "view.json").write_text(json.dumps(view))
    assert main(["run-selector", "offline", str(tmp_path / "view.json")]) == 2
    assert f"{tmp_path / 'view.json'}: {message}" in capsys.readouterr().err


def test_minimal_view_is_valid(tmp_path: Path) -> None:
    (tmp_path / "view.json").write_text(json.dumps(MINIMAL_VIEW))
    choice = OfflineSelector().select(load_view(tmp_path / "view.json"), ElectionReason.OFFLINE)
    assert choice is not None
    assert choice.leader == 0


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (None, "cannot be read (No such file"),
        (b"{\n]", "view.json:2: is not valid JSON"),
        (b"\xff", "is not UTF-8"),
        (b"7" * 5000, "view.json: has a number with too many digits"),
        (b"[" * 100_000, "view.json: is nested too deeply"),
        (b"7", "view.json: must be an object, not 7"),
    ],
)
def test_unreadable_view_is_a_usage_error(
    data: bytes | None, message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    if data is not None:
        (tmp_path / "view.json").write_bytes(data)
    assert main(["run-selector", "offline", str(tmp_path / "view.json")]) == 2
    assert message in capsys.readouterr().err


def test_hanging_selector_is_rejected(plugin_args: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    status, output = call_selector(capsys, *plugin_args, "--option", "broker=6", "--limit-s", "0.1")
    assert (status, output["instead"]["answer"]["leader"]) == (1, 2)
    assert output["rejected"].startswith("the call did not return within")
    assert "stuck at kct_mine.py:12" in output["rejected"]


MOVING: dict[str, Any] = {
    "topic": "orders",
    "assignment": {"replicas": [2, 3, 0, 1], "adding": [2, 3], "removing": [0, 1]},
    "isr": [0, 1, 2, 3],
    "previous_leader": 1,
    "brokers": [{"id": 0}, {"id": 1, "rack": "a", "dead": True}, {"id": 2}, {"id": 3}],
}


def test_a_leader_that_is_being_removed_is_rejected(
    plugin_args: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "view.json").write_text(json.dumps({**MOVING, "isr": [1, 0, 2, 3]}))
    arguments = ["mine", str(tmp_path / "view.json"), *plugin_args[2:], "--option", "broker=0"]
    assert call_selector(capsys, *arguments)[0] == 0
    status, output = call_selector(capsys, *arguments, "--reason", "reassigned")
    assert (status, output["rejected"]) == (1, "leader 0 is not in the assignment [2, 3]")


@pytest.mark.parametrize("reason", ElectionReason)
def test_a_view_file_gives_the_view_of_the_builder(reason: ElectionReason, tmp_path: Path) -> None:
    (tmp_path / "view.json").write_text(json.dumps({**MOVING, "unclean_allowed": True}))
    loaded = load_view(tmp_path / "view.json", reason)
    built = partition_view(
        [2, 3, 0, 1],
        adding=[2, 3],
        removing=[0, 1],
        isr=[0, 1, 2, 3],
        leader=-1,
        previous_leader=1,
        dead=[1],
        racks={1: "a"},
        unclean_allowed=True,
        reason=reason,
    )
    assert replace(loaded, brokers=built.brokers) == built
    assert list(loaded.brokers) == list(built.brokers)
    assert (loaded.previous_leader, loaded.brokers.rack(1), loaded.brokers.registered(1)) == (1, "a", False)
