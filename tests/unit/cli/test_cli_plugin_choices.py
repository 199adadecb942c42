"""Plugin options on the command line, and in the commands that reproduce a run."""

import json
import shlex
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.arguments import plugin_choice
from pytest_kcontroller.errors import UsageError
from tests.unit.testing import site_plugins

PLUGIN = ["--plugin", site_plugins.__name__]
CHOICES = ["--selector", "offline=pinned:rack=it's here", "--assignment", "cordon:brokers=[1003,1004]", *PLUGIN]


@pytest.mark.parametrize(
    ("text", "choice"),
    [
        ("offline@0.8.0", "offline@0.8.0"),
        ("acme:fast", "acme:fast"),
        ("acme:fast:w=0.5", {"name": "acme:fast", "w": 0.5}),
        ('{"name": "a", "w": 2}', {"name": "a", "w": 2}),
        ("a:ids=1,2,rack=1a,url=h:1", {"name": "a", "ids": "1,2", "rack": "1a", "url": "h:1"}),
        ('a:ids=[1,2], t={"x":1,"y":2},s="p,q=1"', {"name": "a", "ids": [1, 2], "t": {"x": 1, "y": 2}, "s": "p,q=1"}),
    ],
)
def test_parses_a_choice(text: str, choice: object) -> None:
    assert plugin_choice(text, "--assignment") == choice


@pytest.mark.parametrize("text", ["{name: a}", '{"w": 1}', ":w=1", "a:=1", "a:w=1,w=2", "a:name=b", "a:racks=[x,y]"])
def test_rejects_a_malformed_choice(text: str) -> None:
    with pytest.raises(UsageError, match="--assignment"):
        plugin_choice(text, "--assignment")


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "hunt --assignment cordon:typo=1",
        "campaign run builtin:smoke --backend sim --selector offline=pinned:typo=1",
        "campaign plan builtin:smoke --assignment cordon:typo=1",
        "replay builtin:smoke --backend sim --assignment cordon:typo=1",
        "compare builtin:smoke --b selectors.offline=pinned:typo=1",
        "compare builtin:smoke --b assignment=cordon:typo=1",
        "up --selector offline=pinned:typo=1",
        "node --id 1 --zookeeper 127.0.0.1:1 --port 0 --assignment cordon:typo=1",
    ],
)
def test_options_reach_the_plugin(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*command.split(), *PLUGIN]) == 2
    assert "unexpected keyword argument 'typo'" in capsys.readouterr().err


@pytest.mark.slow
def test_a_printed_command_keeps_the_options(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", "builtin:smoke", *CHOICES]) == 0
    words = shlex.split(capsys.readouterr().out.partition("To run it: ")[2])
    assert main([*words[words.index("kcontroller") + 1 :], "--backend", "sim", "--out", str(tmp_path)]) == 0
    (file,) = tmp_path.glob("*/*/run.json")
    run = json.loads(file.read_text())
    assert run["selectors"] == {"offline": {"name": "pinned", "rack": "it's here"}}
    assert run["assignment"] == {"name": "cordon", "brokers": [1003, 1004]}
    assert main(["replay", str(file.parent), "--assignment", "striped"]) == 2
    assert "a run directory records its own assignment strategy" in capsys.readouterr().err
