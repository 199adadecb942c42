"""Whatever a command or its campaign file declares is used, or named once in a note."""

import sys

import pytest

from pytest_kcontroller.cli import main

pytestmark = pytest.mark.simulated

PLUGIN = """
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.hookspecs import hookimpl

class Avoid(OfflineSelector):
    name = "avoid"
    def __init__(self, brokers=()):
        self.brokers = brokers

class Other(Avoid):
    name = "other"

@hookimpl
def kcontroller_leader_selectors():
    return [Avoid, Other]
"""
CAMPAIGN = """
[campaign]
name = "unused"
duration_s = 2

[cluster]
session_timeout_ms = 1000
{cluster}

[[topics]]
name = "orders"
replicas = [[1, 0, 2]]

[[faults]]
kind = "kill"
target = "node:1"
at_s = 0.2
duration_s = 1.5

[thresholds]
may_be_unused = ["kct_unused", "avoid"]
"""
CHOSEN = 'selectors.offline = { name = "avoid", brokers = [0] }'
RUN = "campaign run --backend sim"
ACCEPTED = "no run chose a selector or strategy of --plugin kct_unused, which `may_be_unused` accepts"
COMPARE = "compare --seeds 1 --jobs 1"
UNCHOSEN = "provides the selector avoid, the selector other, which nothing chooses; pass --selector all=avoid"


@pytest.fixture
def output(tmp_path, monkeypatch, capsys):
    def output(command, cluster):
        (tmp_path / "c.toml").write_text(CAMPAIGN.format(cluster=cluster))
        assert main([*command.split(), "--plugin", "kct_unused", "c.toml"]) == 0
        return "".join(capsys.readouterr())

    (tmp_path / "kct_unused.py").write_text(PLUGIN)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("KC_COMMIT", "a" * 40)
    yield output
    sys.modules.pop("kct_unused", None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "cluster", "notes"),
    [
        (f"{RUN} --toxiproxy embedded --node-base x", "", [ACCEPTED, "--toxiproxy has no", "--node-base has no"]),
        (
            f"{RUN} --seeds 1,2",
            f'{CHOSEN}\nkafka_release = "3.9.1"',
            ["`kafka_release` has no effect on backend sim"],
        ),
        ("replay --backend sim", "", [UNCHOSEN]),
        ("campaign plan", "", [UNCHOSEN]),
        (
            "hunt --max-runs 1 --no-shrink --shrink-seconds 30",
            CHOSEN,
            ["--shrink-seconds has no effect"],
        ),
        (
            f"{COMPARE} --b selectors.offline=avoid",
            CHOSEN,
            ["In B, avoid for offline elections never differed"],
        ),
        (
            f"{COMPARE} --selector offline=avoid --a selectors.offline=offline --b selectors.offline=offline",
            "",
            [ACCEPTED, "have the same settings", "the shared choice avoid has no effect"],
        ),
    ],
)
def test_each_note_is_printed_once(output, command, cluster, notes):
    text = output(command, cluster)
    assert [text.count(note) for note in notes] == [1] * len(notes), text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "cluster"),
    [
        ("", CHOSEN),
        ("", 'kafka_release = "3.9.1"\n[vary.rule]\nbuilt-in = {}\nmine = { cluster.selectors.offline = "avoid" }'),
        ("--selector offline=avoid:brokers=[2]", CHOSEN),
    ],
)
def test_a_correct_command_gets_no_note(output, options, cluster):
    assert "note" not in output(f"campaign plan {options}", cluster)


def test_a_misspelled_variable_gets_a_note(output, monkeypatch):
    monkeypatch.setenv("KC_TIMEOUTSCALE", "2")
    assert "did you mean KC_TIMEOUT_SCALE?" in output("campaign plan", CHOSEN)
