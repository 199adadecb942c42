"""The generator's `episodes` and `quiet_s`, and the crash points of the data plane."""

from itertools import pairwise
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.campaign.actions import ADMIN, FAULT
from kcontroller_chaos.campaign.file import Campaign, load_campaign
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.catalogue.placement import DATA_POINTS
from pytest_kcontroller.errors import UsageError
from tests.tools.tiers import exhaustive_except_every

CLUSTER = """\
campaign = { name = "x", duration_s = 20 }
cluster = { nodes = 4, session_timeout_ms = 1000, config = { "replica.lag.time.max.ms" = 1000 } }
topics = [{ name = "used", replicas = [[1, 2]] }, { name = "idle", partitions = 9 }]
thresholds = { max_records_lost = inf }
[[workload]]
kind = "produce"
topic = "used"
acks = 1
"""
FAULTS = ("kill", "depose", "hold", "hold_request", "partition:data", "latency:data", "stall:sender")
ACTIONS = ("create_topic", "reassign", "elect_preferred")
GENERATOR = f"[generator]\nfaults = {list(FAULTS)}\nadmin = {list(ACTIONS)}\nheal_before_end_s = 2\n"
END_US = 18_000_000
SEEDS = range(1, 41)


def loaded(tmp_path: Path, text: str) -> Campaign:
    (tmp_path / "campaign.toml").write_text(text)
    return load_campaign(tmp_path / "campaign.toml")


def test_episodes_use_only_listed_actions_and_end_in_time(tmp_path: Path) -> None:
    campaign = loaded(tmp_path, f"{CLUSTER}{GENERATOR}episodes = 1\nquiet_s = 5\n")
    actions = [action for seed in SEEDS for action in build_schedule(campaign, seed).actions]
    assert {action.kind for action in actions} == {*ACTIONS, *(name.partition(":")[0] for name in FAULTS)}
    assert not any(action.when for action in actions), "the campaign has no crash points"
    assert all(action.at_us + (action.duration_us or 0) <= END_US for action in actions)
    assert all(action.duration_us >= 0 for action in actions if action.what == FAULT)
    assert "idle" not in {action.parameters["topic"] for action in actions if action.what == ADMIN}


def test_episodes_move_the_leader_away_and_back_within_200_ms(tmp_path: Path) -> None:
    campaign, returns = loaded(tmp_path, f"{CLUSTER}{GENERATOR}episodes = 1\n"), 0
    for seed in SEEDS:
        actions = build_schedule(campaign, seed).actions
        moves = [one for one in actions if one.kind == "reassign" and one.parameters["topic"] == "used"]
        for three in zip(moves, moves[1:], moves[2:], strict=False):
            first, second, third = (move.parameters["replicas"][0] for move in three)
            returns += first == third != second and three[2].at_us - three[0].at_us < 200_000
    assert returns >= 3


@pytest.mark.slow
def test_schedule_with_episodes_can_be_stored_and_exported(tmp_path: Path) -> None:
    campaign = loaded(tmp_path, f"{CLUSTER}{GENERATOR}episodes = 0.5\ncrash_points = 0.5\nquiet_s = 5\n")
    for seed in SEEDS:
        schedule = build_schedule(campaign, seed)
        assert len({action.id for action in schedule.actions}) == len(schedule.actions)
        schedule.save(tmp_path / "schedule.jsonl")
        assert Schedule.load(tmp_path / "schedule.jsonl", campaign) == schedule
        exported = loaded(tmp_path, campaign_text(campaign, schedule.actions, seed, "exported"))
        assert len(exported.faults) + len(exported.workload) == len(schedule.actions)


@pytest.mark.parametrize(("quiet_s", "least", "most"), [(0, 0, 0), (8, 5, 30)])
def test_some_seeds_go_quiet_and_keep_a_fault(tmp_path: Path, quiet_s: int, least: int, most: int) -> None:
    campaign, quiet = (
        loaded(tmp_path, f"{CLUSTER}{GENERATOR}episodes = 1\nevery_s = [0.1, 1]\nquiet_s = {quiet_s}\n"),
        0,
    )
    for seed in SEEDS:
        actions = build_schedule(campaign, seed).actions
        ends = [one.at_us + (one.duration_us or 0) for one in actions]
        quiet += any(
            later.at_us - last.at_us >= 8e6 and max(ends[: at + 1]) >= last.at_us + 8e6
            for at, (last, later) in enumerate(pairwise(actions))
        )
    assert least <= quiet <= most


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ('episodes = 0.5\nadmin = ["create_topic"]', "`generator.episodes`: episodes need the admin action reassign"),
        ("episodes = 2", "`generator.episodes`"),
        ("quiet_s = 18\nheal_before_end_s = 2", "`generator.quiet_s`: 18 s of quiet leave no time for a fault"),
    ],
)
def test_rejects_invalid_keys(tmp_path: Path, keys: str, error: str) -> None:
    with pytest.raises(UsageError, match=error):
        loaded(tmp_path, f'{CLUSTER}[generator]\nfaults = ["kill"]\n{keys}\n')


@pytest.mark.slow
@pytest.mark.parametrize("point", exhaustive_except_every(3, DATA_POINTS))
def test_required_kill_reaches_a_crash_point_of_the_data_plane(tmp_path: Path, point: str) -> None:
    """Node 1 has a tail that node 2 lacks when node 2 takes over. It truncates the tail, and rejoins the ISR."""
    faults = f"""\
[[faults]]
kind = "partition"
mode = "data"
target = "node:2"
at_s = 1
duration_s = 1.5
[[faults]]
kind = "graceful_stop"
target = "node:1"
at_s = 1.7
duration_s = 1.5
[[faults]]
kind = "kill"
target = "node:1"
at_s = 2.6
when = "{point}:1"
"""
    if point in ("acknowledgement", "isr-change"):  # the steps of a leader
        faults = faults.replace('"node:1"\nat_s = 2.6', '"node:2"\nat_s = 3')
    loaded(tmp_path, CLUSTER.replace("20", "7").replace('ms" = 1000', 'ms" = 3000') + faults)
    spec = search.RunSpec.from_file(tmp_path / "campaign.toml", backend="sim", out=tmp_path / "runs")
    (run,) = search.run(spec, [1], executor=search.InProcessExecutor())
    assert run.verdict == "held"
    history = "".join(path.read_text() for path in run.directory.rglob("*.jsonl"))
    assert history.count('"crash-point.reached"') == 1
