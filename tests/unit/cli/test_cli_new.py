"""`campaign new` and `plugins new` write valid files, and never damage existing ones."""

import ast
import re
import shlex
from pathlib import Path

import pytest
import yaml

from kcontroller_chaos.campaign import load_campaign
from kcontroller_chaos.history.read import read_history
from pytest_kcontroller import __version__, cli
from pytest_kcontroller.model.election import ElectionReason
from tests.tools.install_hints import BY_NAME


@pytest.fixture(autouse=True)
def empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow
def test_a_new_campaign_passes_and_elects_for_every_reason(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.main(["campaign", "new", "my campaign.toml"]) == 0
    assert cli.main(shlex.split(capsys.readouterr().out.partition("To run it: kcontroller")[2])) == 0
    histories = list(Path().glob("runs/my-campaign/*/history"))
    assert len(histories) == 5
    for history in histories:
        reasons = {event["reason"] for event in read_history(history).of("leader.elected")}
        assert reasons >= {reason.value for reason in ElectionReason}, history


@pytest.mark.parametrize(("file", "name"), [('a"$b\n.toml', "a-b"), ("試験.toml", "campaign"), ("x" * 250, "x" * 40)])
def test_any_file_name_gives_a_valid_campaign(file: str, name: str) -> None:
    assert cli.main(["campaign", "new", file]) == 0
    assert load_campaign(Path(file)).name == name


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("campaign new mine", "mine: already exists"),
        ("campaign new folder", "folder: already exists"),
        ("campaign new dangling", "dangling: already exists"),
        ("campaign new missing/a.toml", "missing: no such directory"),
        ("campaign new mine/a.toml", "cannot be written: Not a directory"),
        ("campaign new builtin:smoke", "reserved for the built-in campaigns"),
        ("plugins new mine", "mine: already exists"),
        ("plugins new folder", "folder: already exists"),
        ("plugins new dangling", "dangling: already exists"),
        ("plugins new offline", "'offline' is a built-in leader selector"),
        ("plugins new striped --kind strategy", "'striped' is a built-in assignment strategy"),
        *(
            (f"plugins new {name}", "is not a valid plugin name")
            for name in ("''", "Mine", "a_b", "a--b", "a-", "1st", "../a", "'a\n'", "é", "a" * 41)
        ),
    ],
)
def test_a_rejected_name_changes_nothing(words: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    Path("mine").write_text("precious")
    Path("folder").mkdir()
    Path("dangling").symlink_to("nowhere")
    assert cli.main(shlex.split(words)) == 2
    assert message in capsys.readouterr().err
    assert sorted(map(str, Path().rglob("*"))) == ["dangling", "folder", "mine"]
    assert Path("mine").read_text() == "precious"


@pytest.mark.parametrize("name", ["class", "random", "a-2"])
def test_a_name_that_python_reserves_gives_valid_modules(name: str) -> None:
    assert cli.main(["plugins", "new", name]) == 0
    modules = {file.name: ast.parse(file.read_text()) for file in Path(name).glob("*.py")}
    assert modules.keys() == {f"{name.replace('-', '_')}_selector.py", "test_contract.py"}


def test_the_project_is_installed_from_a_wheel_and_never_by_name(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.main(["plugins", "new", "mine"]) == 0
    texts = [capsys.readouterr().out, *(file.read_text() for file in Path("mine").rglob("*") if file.is_file())]
    assert [text for text in texts if BY_NAME.search(text) or re.search(r"^dependencies", text, re.MULTILINE)] == []
    steps = yaml.safe_load(Path("mine/.github/workflows/ci.yml").read_text())["jobs"]["test"]["steps"]
    install, *_ = (step["run"] for step in steps if "run" in step)
    assert install == f'pip install "./_vendor/pytest_kcontroller-{__version__}-py3-none-any.whl[testing]" .'
