"""The stub of the events' types is installed, and describes the events that readers get."""

import ast
from pathlib import Path

import pytest

from kcontroller_chaos.history import Event, read_history, typed
from pytest_kcontroller.model.history.engine import AdminEvent
from pytest_kcontroller.model.history.event import Batch, parsed, rows
from tests.tools.stored_runs import CURRENT


@pytest.fixture(scope="module")
def declared_keys() -> dict[str, set[str]]:
    """The name of each TypedDict -> its keys, from the stub beside the imported module."""
    stub = ast.parse(Path(typed.__file__).with_suffix(".pyi").read_text(encoding="utf-8"))
    keys: dict[str, set[str]] = {}
    for node in stub.body:
        if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
            own = {ast.unparse(field.target) for field in node.body}
            keys[node.name] = own | keys.get("Line", set())
    return keys


def test_events_and_rows_have_the_declared_keys(declared_keys: dict[str, set[str]]) -> None:
    seen = set()
    for line in read_history(CURRENT / "history").events:
        event = parsed(line)
        if isinstance(event, AdminEvent):
            continue
        name = type(event).__name__
        seen.add(name)
        optional = {"error", "ops", "restated"} if name == "ZkTxn" else set()
        assert set(line) | optional == declared_keys[f"{name}Line"]
        if isinstance(event, Batch):
            assert all(set(row) == declared_keys[f"{name}Row"] for row in rows(line))
    assert {"ZkTxn", "ZkTree", "LeaderElected"} <= seen


def test_each_type_is_an_event_at_run_time(declared_keys: dict[str, set[str]]) -> None:
    assert {getattr(typed, name) for name in declared_keys} == {Event}
    assert not hasattr(typed, "NodeStarted")
