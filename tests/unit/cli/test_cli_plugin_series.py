"""`kcontroller plugins check` shows a strategy's effect, which never changes its status."""

import json
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from tests.tools.schemas import validate

pytestmark = pytest.mark.slow

SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
PLUGIN = """
import os, threading
from kcontroller_plugins import builtin_strategy
from pytest_kcontroller.hookspecs import hookimpl

class Mine:
    name = "mine"
    def assign(self, request, draw):
        if request.topic == "topic-0":  # only the series has it
            return {result}
        return builtin_strategy("striped").assign(request, draw)

@hookimpl
def kcontroller_assignment_strategies():
    return [Mine]
"""
SKEWED = "{request.first_partition + number: (0, 1, 2) for number in range(request.partitions)}"


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    def run(result, *flags):
        (tmp_path / "kct_series.py").write_text(PLUGIN.format(result=result))
        monkeypatch.syspath_prepend(str(tmp_path))
        monkeypatch.chdir(tmp_path)
        assert main(["plugins", "check", "mine", "--plugin", "kct_series", *flags]) == 0
        return capsys.readouterr().out

    return run


def test_prints_the_table_and_the_note(check):
    output = " ".join(check(SKEWED).split())
    assert "6 brokers in 3 racks this strategy Kafka replicas per broker" in output
    assert "note: skewed placement: in the large topic, broker 0 has 72 of 72 leaders" in output


@pytest.mark.exhaustive
def test_the_json_has_the_figures(check):
    document = json.loads(check(SKEWED, "--json"))
    validate(document, SCHEMA)
    assert document["series"]["strategy"]["most_leaders"] >= 144 > document["series"]["kafka"]["most_leaders"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("result", "problem"),
    [
        ("threading.Event().wait()", "exceeded its time limit"),
        pytest.param("os._exit(3)", "ended its process with status 3", marks=pytest.mark.exhaustive),
        pytest.param("1 / 0", "raised ZeroDivisionError", marks=pytest.mark.exhaustive),
        pytest.param("None", "returned a NoneType", marks=pytest.mark.exhaustive),
    ],
)
def test_a_failure_in_the_series_is_only_a_note(check, result, problem):
    document = json.loads(check(result, "--json"))
    validate(document, SCHEMA)
    assert document["series"] is None
    assert problem in document["notes"][-1]
