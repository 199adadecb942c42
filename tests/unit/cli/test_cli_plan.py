"""`kcontroller campaign plan` prints a seed's schedule as a table or as JSON."""

import json
import shlex
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.seeds import parse_seeds
from pytest_kcontroller.cli import main
from pytest_kcontroller.runtime.rng import MAX_SEED

CAMPAIGNS = Path(__file__).parents[3] / "chaos" / "campaigns"
SMOKE, ZOMBIE = CAMPAIGNS / "smoke.toml", CAMPAIGNS / "zombie.toml"
PLUGIN = """
from pytest_kcontroller.hookspecs import hookimpl


@hookimpl
def kcontroller_leader_selectors():
    return []
"""
HEAD = '[campaign]\nname = "x"\nduration_s = 5\nseeds = "4..6"\n'


def test_table_shows_the_schedule_of_the_seed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", str(SMOKE), "--seed", "7"]) == 0
    output = capsys.readouterr().out.splitlines()
    assert output[0] == "smoke, seed 7: 10 s on 3 nodes"
    head = next(number for number, line in enumerate(output) if line.startswith("AT "))
    actions = build_schedule(load_campaign(SMOKE), 7).actions
    rows = output[head + 1 : head + 1 + len(actions)]
    assert [row.split()[0] for row in rows] == [f"{(action.at_us or 0) / 1e6:.3f}" for action in actions]
    column = output[head].index("ACTION")
    assert [row[column:].split()[0] for row in rows] == [action.kind for action in actions], "the columns are aligned"
    assert output[-1] == f"To run it: kcontroller campaign run {shlex.quote(str(SMOKE))} --seeds 7"


def test_sim_only_campaign_suggests_the_sim_backend(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", str(CAMPAIGNS / "explore.toml"), "--seed", "7"]) == 0
    last = capsys.readouterr().out.splitlines()[-1]
    assert shlex.split(last)[-5:] == [str(CAMPAIGNS / "explore.toml"), "--seeds", "7", "--backend", "sim"]


def test_suggested_command_has_all_needed_options(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTHONPATH", raising=False)
    (tmp_path / "of_mine.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    file = tmp_path / "a b.toml"
    file.write_text(HEAD + '[[faults]]\nkind = "kill"\nat_s = 1\n')
    assert main(["campaign", "plan", str(file), "--plugin", "of_mine"]) == 0
    last = capsys.readouterr().out.splitlines()[-1]
    prefix = f"To run it: PYTHONPATH={tmp_path} kcontroller campaign run '{file}'"
    assert last == f"{prefix} --seeds 4 --plugin of_mine"
    program = '[system]\ncommand = "{python} -c pass {zk}"\nimage = "serve:1"\n'
    file.write_text(HEAD + program + '[[faults]]\nkind = "kill"\ntarget = "random"\nat_s = 1\n')
    assert main(["campaign", "plan", str(file)]) == 0
    assert capsys.readouterr().out.endswith(f"kcontroller campaign run '{file}' --seeds 4 --backend docker\n")


def test_table_shows_triggers(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", str(ZOMBIE)]) == 0
    output = capsys.readouterr().out
    assert "zombie, seed 1:" in output, "without --seed it is the first of the file"
    for words in ("observed:old  depose", "at answered:old", "create_topic  the cluster", "partitions=3"):
        assert words in output


def test_json_has_every_field_of_the_schedule(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", str(ZOMBIE), "--seed", "3", "--json"]) == 0
    output = json.loads(capsys.readouterr().out)
    assert (output["campaign"], output["seed"], output["duration_s"]) == ("zombie", 3, 8)
    assert output["actions"] == [action.entry for action in build_schedule(load_campaign(ZOMBIE), 3).actions]


def test_campaign_without_actions(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "calm.toml").write_text(HEAD)
    assert main(["campaign", "plan", str(tmp_path / "calm.toml")]) == 0
    output = capsys.readouterr().out
    assert output.startswith("x, seed 4:")
    assert "Nothing happens" in output


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (None, "campaign.toml: cannot be read (No such file or directory)"),
        (HEAD + '[[faults]]\nkind = "kil"\nat_s = 1\n', "campaign.toml:6: `faults.kind`"),
        ("[campaign\n", "campaign.toml:1: is not valid TOML"),
    ],
)
def test_invalid_file_is_a_usage_error(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str | None, message: str
) -> None:
    if text is not None:
        (tmp_path / "campaign.toml").write_text(text)
    assert main(["campaign", "plan", str(tmp_path / "campaign.toml")]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("seed", [-1, MAX_SEED + 1])
@pytest.mark.parametrize(
    ("command", "option"), [("campaign plan", "--seed"), ("replay", "--seed"), ("hunt", "--from-seed")]
)
def test_every_command_rejects_an_invalid_seed(
    command: str, option: str, seed: int, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*command.split(), str(SMOKE), option, str(seed)]) == 2
    assert f"{option}: {seed} is not a valid seed\n  -> use 0 to {MAX_SEED}\n" in capsys.readouterr().err


def test_accepts_the_largest_seed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", str(SMOKE), "--seed", str(MAX_SEED)]) == 0
    assert f"--seeds {MAX_SEED}\n" in capsys.readouterr().out
    assert parse_seeds(f"{MAX_SEED - 1}..{MAX_SEED}") == (MAX_SEED - 1, MAX_SEED)
    with pytest.raises(ValueError, match=f"{MAX_SEED + 1} is not a valid seed: use 0 to {MAX_SEED}"):
        parse_seeds(f"{MAX_SEED}..{MAX_SEED + 1}")


def test_rejects_non_numeric_seed(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["campaign", "plan", str(SMOKE), "--seed", "seven"])
    assert ended.value.code == 2
    assert "argument --seed: invalid int value: 'seven'" in capsys.readouterr().err
