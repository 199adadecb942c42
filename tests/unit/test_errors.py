"""The exit statuses and messages of the project's errors."""

import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller import errors


@pytest.mark.parametrize(
    ("kind", "status"),
    [
        (errors.KControllerError, 3),
        (errors.UsageError, 2),
        (errors.MissingExtraError, 2),
        (errors.NotOnThisBackend, 2),
        (errors.EnvironmentFailure, 6),
        (errors.StartError, 6),
    ],
)
def test_exit_status_prints_and_serialises_as_an_integer(kind: type[errors.KControllerError], status: int) -> None:
    assert kind.exit_status == status
    assert f"{kind.exit_status}" == json.dumps(kind.exit_status) == str(status)


def test_start_error_does_not_show_the_log_as_a_hint(tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.write_text("no licence\n")
    fields: dict[str, Any] = {"phase": "it ended", "seconds": 1, "log": log}
    message = str(errors.StartError("node 1", command="", **fields))
    assert message == f"node 1 did not start: it ended (after 1.0 s)\nlast lines of {log}:\n    no licence"
    assert "\n  -> start it by hand: ./it\nlast lines" in str(errors.StartError("node 1", command="./it", **fields))


def test_failure_has_location_and_hint() -> None:
    failure = errors.EnvironmentFailure("it did not end", where="node 1", hint="look at its log")
    assert str(failure) == "node 1: it did not end\n  -> look at its log"
