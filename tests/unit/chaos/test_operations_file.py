"""Writing and reading operations.jsonl."""

from contextlib import closing
from pathlib import Path

import pytest

from kcontroller_chaos.history import read_history
from kcontroller_chaos.history.operations import FILE_NAME, OperationLog, OperationsFile
from pytest_kcontroller.errors import EnvironmentFailure, UsageError

STEP = {"id": 0, "workload": "w", "process": 0, "type": "invoke", "f": "ping", "t_us": 5}
HEAD = '{"id":0,"workload":"w","process":0,"type":"ok","t_us":5,"topic":"a","partition":0,"offset":0,'


def test_a_killed_run_keeps_every_complete_step(tmp_path: Path) -> None:
    history = read_history(tmp_path / "history")
    assert list(history.operations()) == []
    with closing(OperationLog(tmp_path / FILE_NAME)) as log:
        log.append(STEP)
        with (tmp_path / FILE_NAME).open("a") as file:
            file.write('{"id":1,"work')
        assert list(history.operations()) == list(history.copy().operations()) == [STEP]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('{"id":1,"work', "not a JSON object"),
        ('{"id":"1"}', "`id` must be an integer"),
        (HEAD + '"f":"produce"}', "`value` is missing"),
        (HEAD + '"f":"final-read","records":[[0,"x"]]}', "`records` must be a list of"),
    ],
)
def test_a_damaged_line_is_reported_with_its_number(tmp_path: Path, line: str, message: str) -> None:
    path = tmp_path / FILE_NAME
    path.write_text(f'{HEAD}"f":"ping"}}\n{line}\n')
    with pytest.raises(UsageError, match=message) as raised:
        list(OperationsFile(path))
    assert raised.value.where == f"{path}:2"


def test_a_failed_write_is_an_environment_failure(tmp_path: Path) -> None:
    with pytest.raises(EnvironmentFailure, match="cannot write"):
        OperationLog(tmp_path / "missing" / FILE_NAME).append(STEP)
