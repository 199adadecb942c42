"""A command passes only if its runs used the campaigns, plugins, invariants and limits that the user named."""

import json
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.sequences import in_turns
from kcontroller_chaos.evaluation.usage import Usage, uses_of
from kcontroller_chaos.runner.named import named_in
from kcontroller_chaos.search import InProcessExecutor, RunSpec, compare
from pytest_kcontroller.cli import main
from tests.tools.campaign_texts import HOLDS, SIM, shrunk_text
from tests.tools.programs import run_pytest
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

RUN = "campaign run --backend sim"
TWO_SEEDS = HOLDS.replace("duration_s = 2", 'duration_s = 2\nseeds = "1..2"')
SELECTOR = 'selectors.offline = "least-loaded"\n'
IDLE_SELECTOR = TWO_SEEDS.replace("[[topics]]", f"{SELECTOR}[[topics]]")
IDLE_LIMIT = TWO_SEEDS + "[thresholds]\nmax_recovery_ms = 500\n"
OWNER = '[[invariants]]\nkind = "one_owner"\npath = "{}"\n'
IDLE_INVARIANT = TWO_SEEDS + OWNER.format("/controller") + OWNER.format("/controler")
ELECTS = f"""
[campaign]
name = "elects"
duration_s = 2
[cluster]
session_timeout_ms = 1000
{SELECTOR}
[[topics]]
name = "t"
replicas = [[1, 0, 2]]
[[faults]]
kind = "kill"
target = "node:1"
at_s = 0.2
duration_s = 1.5
"""
NEVER_CALLED = "no run called the selector least-loaded"
NO_SELECTOR = TWO_SEEDS + "[thresholds]\nchoices_differed = 1\n"
AVOID = """
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

class Avoid(RankingSelector):
    name = "avoid"

    def __init__(self, brokers=()):
        self.brokers = brokers

    def rank(self, partition, broker):
        return broker in self.brokers

@hookimpl
def kcontroller_leader_selectors():
    return [Avoid]
"""


@pytest.fixture
def command(tmp_path, monkeypatch, capsys):
    def command(words, **campaigns):
        for name, text in campaigns.items():
            Path(f"{name}.toml").write_text(text)
        status = main([*words.split(), *(f"{name}.toml" for name in campaigns)])
        return status, "".join(capsys.readouterr())

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KC_COMMIT", "a" * 40)
    return command


@pytest.mark.parametrize(
    ("text", "name", "problem"),
    [
        (IDLE_SELECTOR + "[thresholds]\n", "least-loaded", NEVER_CALLED),
        (IDLE_LIMIT, "max_recovery_ms", "no run of c.toml exercised the limit max_recovery_ms (no fault caused"),
        (IDLE_INVARIANT + "[thresholds]\n", "one-owner(/controler)", "no run of c.toml exercised the invariant one-"),
        (NO_SELECTOR, "choices_differed", "`choices_differed` has no effect, because no run of c.toml chose a"),
    ],
    ids=["selector", "limit", "invariant", "threshold"],
)
def test_an_unused_entry_fails_until_the_printed_line_accepts_it(command, text, name, problem):
    line = f'may_be_unused = ["{name}"]'
    status, output = command(RUN, c=text)
    assert (status, output.count("unknown: ")) == (4, 1)
    assert f"unknown: {problem}" in output
    assert line in output

    status, output = command(RUN, c=text + line)
    assert status == 0
    assert f"note: {problem}" in output


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (f"{RUN} --seeds 2", 0),
        (f"{RUN} --seeds 3..4", 4),
        (f"{RUN} --seeds 1..4 --shard 1/2", 0),
        (f"{RUN} --selector offline=offline", 0),
        ("replay --backend sim", 0),
        ("hunt --max-runs 2", 4),
        ("compare --seeds 1..2 --jobs 1 --b config.min.insync.replicas=1", 4),
    ],
)
@pytest.mark.slow
def test_only_a_whole_command_fails(command, words, expected):
    status, output = command(words, c=IDLE_SELECTOR)
    assert (status, NEVER_CALLED in output) == (expected, bool(expected))


@pytest.mark.parametrize(("last_seed", "expected"), [(19, 0), (20, 4)])
@pytest.mark.slow
def test_twenty_seeds_count_as_a_whole_campaign(command, last_seed, expected):
    assert command(f"{RUN} --seeds 1..{last_seed}", c=IDLE_SELECTOR.replace("1..2", "1..100"))[0] == expected


@pytest.fixture
def avoid(tmp_path, monkeypatch):
    (tmp_path / "kct_avoid.py").write_text(AVOID)
    monkeypatch.syspath_prepend(tmp_path)
    yield "--plugin kct_avoid"
    sys.modules.pop("kct_avoid", None)


def avoiding(brokers):
    return ELECTS.replace('"least-loaded"', f'{{ name = "avoid", brokers = {brokers} }}')


@pytest.mark.parametrize(
    "words", [RUN, "hunt --max-runs 2", "compare --seeds 1..2 --jobs 1 --b config.min.insync.replicas=1"]
)
@pytest.mark.slow
def test_a_module_of_selectors_must_be_chosen(command, avoid, words):
    status, output = command(f"{words} {avoid}", c=HOLDS)
    assert status == 4
    assert "no run chose a selector or strategy of --plugin kct_avoid" in output
    assert command(f"{words} {avoid}", c=HOLDS + '[thresholds]\nmay_be_unused = ["kct_avoid"]')[0] == 0


def test_one_campaign_that_chooses_the_module_is_enough(command, avoid):
    assert command(f"{RUN} {avoid}", plain=HOLDS, chooses=avoiding("[0]"))[0] == 0


def test_a_selector_with_options_must_differ_from_the_builtin_rule(command, avoid):
    status, output = command(f"{RUN} {avoid}", c=avoiding('["0"]'))
    assert status == 4
    assert "the selector avoid never differed from the built-in rule" in output
    assert command(f"{RUN} {avoid}", c=avoiding('["0"]') + '[thresholds]\nmay_be_unused = ["avoid"]')[0] == 0


def test_a_plugin_counts_over_all_campaigns_but_a_limit_does_not(command):
    assert command(RUN, idle=IDLE_SELECTOR, elects=ELECTS)[0] == 0
    elects = ELECTS.replace("node:1", "controller") + "[thresholds]\nmax_recovery_ms = 500\n"
    status, output = command(f"{RUN} --selector offline=offline", idle=IDLE_LIMIT, elects=elects)
    assert (status, output.count("unknown: no run of")) == (4, 1)
    assert "no run of idle.toml" in output


def test_stored_shards_together_show_what_was_unused(command):
    for shard in ("1/2", "2/2"):
        command(f"{RUN} --shard {shard}", c=IDLE_LIMIT)
    usage = Usage()
    failures = []
    for file in Path("runs").glob("*/*/run.json"):
        run = json.loads(file.read_text())
        verdicts = json.loads(file.with_name("verdicts.json").read_text())
        usage.add(uses_of(run["campaign"]["file"], run["seed"], run["campaign"].get("named"), verdicts))
        failures.append([unused.name for unused in usage.failures()])
    assert failures == [[], ["max_recovery_ms"]]


def names(spec):
    named = named_in(spec.load_campaign(), spec.selectors, spec.assignment, spec.plugins)
    return [entry["names"][0] for entry in named["entries"]] if named else []


def test_only_the_users_own_choices_count():
    assert names(RunSpec.from_file("builtin:losses/last-replica-standing")) == []
    explore = RunSpec.from_file("builtin:explore")
    campaign = explore.load_campaign()
    seed = next(seed for seed in campaign.seeds if campaign.for_seed(seed).cluster.selectors)
    assert names(replace(explore, seed=seed)) == []
    assert names(replace(explore, selectors={"preferred": "least-loaded"})) == ["least-loaded"]
    assert names(RunSpec(campaign=shrunk_text(IDLE_SELECTOR))) == []
    assert names(RunSpec(campaign=HOLDS.replace("nodes = 1", 'nodes = 1\nracks = { 0 = "a" }'))) == []


def test_a_choice_counts_even_if_no_seed_gets_its_option():
    text = f"{HOLDS}[vary.rule]\nusual = {{ weight = 1000 }}\nrare = {{ cluster.{SELECTOR.strip()} }}\n"
    assert names(RunSpec(campaign=text)) == ["least-loaded"]


def test_an_unknown_name_cannot_be_accepted(command):
    status, output = command(RUN, c=IDLE_LIMIT + 'may_be_unused = ["max_recovery"]')
    assert status == 2
    assert "`thresholds.may_be_unused`" in output
    assert "max_recovery_ms" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "expected"), [([], 1), exhaustive(["-n2"], 1), (["-k", "seed-1"], 0), exhaustive(["elects.toml"], 0)]
)
def test_a_pytest_session_fails_likewise(tmp_path, options, expected):
    (tmp_path / "idle.toml").write_text(IDLE_SELECTOR)
    (tmp_path / "elects.toml").write_text(ELECTS)
    result = run_pytest(SIM, "idle.toml", *options, cwd=tmp_path)
    assert (result.returncode, result.stdout.count(NEVER_CALLED)) == (expected, expected)


def test_campaigns_take_turns_within_the_time(command):
    status, output = command(f"{RUN} --max-seconds 600", a=TWO_SEEDS, b=TWO_SEEDS.replace('"x"', '"y"'))
    started = [line.partition(":")[0] for line in output.splitlines() if ": held in" in line]
    assert (status, started) == (0, ["x seed 1", "y seed 1", "x seed 2", "y seed 2"])


def test_a_campaign_without_any_run_fails(command):
    assert command(f"{RUN} --max-seconds 1e-09", a=TWO_SEEDS)[0] == 0
    status, output = command(f"{RUN} --max-seconds 1e-09", a=TWO_SEEDS, b=HOLDS)
    assert status == 4
    assert "unknown: --max-seconds 1e-09 left no time for b.toml" in output


def test_taking_turns_keeps_the_runs_of_a_shard(command):
    _, output = command(f"{RUN} --max-seconds 600 --shard 2/2", a=HOLDS, b=TWO_SEEDS.replace('"x"', '"y"'))
    assert [line.partition(":")[0] for line in output.splitlines() if ": held in" in line] == ["y seed 1"]


def test_turns_go_on_after_a_part_has_ended():
    assert "".join(in_turns(["abc", "", "A", "12"])) == "aA1b2c"
    assert in_turns([range(10**15), range(2)])[-1] == 10**15 - 1


@pytest.mark.parametrize(("accepted", "status"), [("", 4), ('"least-loaded"', 0)])
def test_a_comparison_has_the_status_of_the_command(command, accepted, status):
    text = f"{TWO_SEEDS}[thresholds]\nmay_be_unused = [{accepted}]\n"
    of_command, output = command("compare --seeds 1..2 --jobs 1 --b selectors.offline=least-loaded", c=text)
    spec = RunSpec.from_file("c.toml", backend="sim")

    comparison = compare(spec, {}, {"selectors.offline": "least-loaded"}, [1, 2], executor=InProcessExecutor())

    assert comparison.exit_code == of_command == status
    assert (f"unknown: {NEVER_CALLED}" in output) == bool(status)
    assert [message.partition("\n")[0] for message in comparison.unused] == [NEVER_CALLED] * bool(status)
